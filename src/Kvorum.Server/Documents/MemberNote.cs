using System.Globalization;
using System.Text.Json;
using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>
/// What a node's directory remembers of how it came into its cluster (docs/formats.md, "member.json"), so that it
/// starts again without being told, and whatever the flags say of an initial cluster.
/// </summary>
/// <param name="Token">Of the initial cluster; null for a node that joined later.</param>
/// <param name="Members">Whom to contact until the membership is known, this node included.</param>
internal sealed record MemberNote(
    string Name, ulong Node, ulong ClusterId, string? Token, IReadOnlyList<ServerMember> Members)
{
    public const string FileName = DataPathCheck.MemberFileName;

    /// <summary>
    /// SHA-256 of the etcd snapshot that the cluster began with, in hexadecimal; behind it a plus sign and by how much
    /// revisions were raised, where its history was left out. Null when the cluster began empty.
    /// </summary>
    public string? Snapshot { get; init; }

    /// <summary>
    /// Follows the cluster version that the directory requires. The identity file enforces that version, but a build
    /// of version 1 would report it as corrupt, and reads this file first.
    /// </summary>
    public int Format { get; init; } = ClusterVersion.Initial;

    /// <summary>A node that was not among the voters of a new cluster, but asked to join an old one.</summary>
    public bool IsJoined => Token is null;

    /// <summary>The note of a node that begins a new cluster with the others in its settings.</summary>
    public static MemberNote Initial(ServerOptions options, string? snapshot)
    {
        var token = options.InitialClusterToken;
        return new MemberNote(
            options.Name,
            ServerIdentity.NodeId(token, options.Name),
            ServerIdentity.ClusterId(token, options.InitialCluster, snapshot),
            token,
            [
                .. options.InitialCluster
                    .OrderBy(member => member.Name, StringComparer.Ordinal)
                    .Select(member => new ServerMember(
                        member.Name, ServerIdentity.NodeId(token, member.Name), member.PeerUrl)),
            ])
        {
            Snapshot = snapshot,
        };
    }

    /// <summary>The note of a directory; null when there is none yet.</summary>
    /// <exception cref="IOException">It cannot be read.</exception>
    public static MemberNote? Load(string dataPath)
    {
        if (DirectoryNote.Read(dataPath, FileName) is not { } bytes)
        {
            return null;
        }

        try
        {
            using var document = SavedText.ParseJson(bytes);
            DirectoryNote.CheckVersion(dataPath, document.RootElement.GetProperty("format").GetInt32());
            return Parse(document.RootElement);
        }
        catch (Exception error) when (error is JsonException or KeyNotFoundException or InvalidOperationException
            or FormatException)
        {
            throw new IOException(
                $"{Path.Combine(dataPath, FileName)}: cannot read the node's identity ({error.Message}). Restore the "
                + "file or, if other members have the data, move the directory away and start the node with the same "
                + "settings.",
                error);
        }
    }

    public void Save(string dataPath)
    {
        using var buffer = new MemoryStream();
        using (var json = new Utf8JsonWriter(buffer, new JsonWriterOptions { Indented = true }))
        {
            json.WriteStartObject();
            json.WriteNumber("format", Format);
            json.WriteString("name", Name);
            json.WriteString("node", Hexadecimal(Node));
            json.WriteString("cluster", Hexadecimal(ClusterId));
            json.WriteString("token", Token);
            if (Snapshot is not null)
            {
                json.WriteString("snapshot", Snapshot);
            }

            json.WriteStartArray("members");
            foreach (var member in Members)
            {
                json.WriteStartObject();
                json.WriteString("name", member.Name);
                if (member.InitialName is not null)
                {
                    json.WriteString("initialName", member.InitialName);
                }

                json.WriteString("node", Hexadecimal(member.Node));
                json.WriteString("peerUrl", member.PeerUrl?.AbsoluteUri.TrimEnd('/'));
                json.WriteEndObject();
            }

            json.WriteEndArray();
            json.WriteEndObject();
        }

        DirectoryNote.Save(dataPath, FileName, buffer.ToArray());
    }

    private static MemberNote Parse(JsonElement root)
    {
        var format = root.GetProperty("format").GetInt32();
        return format >= ClusterVersion.Initial
            ? new MemberNote(
                Text(root, "name") ?? throw new FormatException("no name"),
                Number(root, "node"),
                Number(root, "cluster"),
                Text(root, "token"),
                [.. root.GetProperty("members").EnumerateArray().Select(ParseMember)])
            {
                Format = format,
                Snapshot = root.TryGetProperty("snapshot", out var snapshot) ? snapshot.GetString() : null,
            }
            : throw new FormatException($"invalid format {format}");
    }

    private static ServerMember ParseMember(JsonElement member) =>
        new(Text(member, "name") ?? "", Number(member, "node"), Url(Text(member, "peerUrl")))
        {
            InitialName = member.TryGetProperty("initialName", out var name) ? name.GetString() : null,
        };

    private static string Hexadecimal(ulong number) => number.ToString("x16", null);

    private static string? Text(JsonElement element, string name) => element.GetProperty(name).GetString();

    private static ulong Number(JsonElement element, string name) =>
        ulong.Parse(Text(element, name) ?? "", NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);

    private static Uri? Url(string? text) => text is null ? null : new Uri(text);
}
