using System.Text.Json;
using System.Text.Json.Serialization;
using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>
/// What a node's directory remembers of how it came into its cluster (docs/formats.md, "member.json"), so that it
/// starts again without being told, and whatever the flags say of an initial cluster.
/// </summary>
/// <param name="Token">Of the initial cluster; null for a node that joined later.</param>
/// <param name="Members">Whom to contact until the membership is known, this node included.</param>
internal sealed record MemberMetadata(
    string Name,
    [property: JsonConverter(typeof(HexConverter))] ulong Node,
    [property: JsonConverter(typeof(HexConverter)), JsonPropertyName("cluster")] ulong ClusterId,
    string? Token,
    [property: JsonPropertyOrder(1)] IReadOnlyList<ServerMember> Members)
{
    public const string FileName = DataPathCheck.MemberFileName;

    /// <summary>Begins <see cref="Snapshot"/> in a cluster that was made by --force-new-cluster.</summary>
    public const string ForcedPrefix = "forced-";

    private const int FormerMembersMax = 64;

    /// <summary>
    /// SHA-256 of the etcd snapshot that the cluster began with, in hexadecimal; behind it a plus sign and by how much
    /// revisions were raised, where its history was left out. Null when the cluster began empty.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Snapshot { get; init; }

    /// <summary>
    /// Follows the cluster version that the directory requires. The identity file enforces that version, but a build
    /// of version 1 would report it as corrupt, and reads this file first.
    /// </summary>
    [JsonPropertyOrder(-1)]
    public int Format { get; init; } = ClusterVersion.Initial;

    /// <summary>When the directory got this identity; null if a release up to 0.3 wrote the note.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public DateTimeOffset? Created { get; init; }

    /// <summary>The node's peer URL at its last start; null while it is that in <see cref="Members"/>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    [JsonConverter(typeof(UrlConverter))]
    public Uri? MovedTo { get; init; }

    /// <summary>The members of the cluster whose data this one began with, as far as they are known.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    [JsonPropertyOrder(2)]
    public IReadOnlyList<ServerMember>? FormerMembers { get; init; }

    /// <summary>A node that was not among the voters of a new cluster, but asked to join an old one.</summary>
    public bool IsJoined => Token is null;

    /// <summary>The note of a node that begins a new cluster with the others in its settings.</summary>
    public static MemberMetadata Initial(ServerOptions options, string? snapshot)
    {
        var token = options.InitialClusterToken;
        return new MemberMetadata(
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
            Created = DateTimeOffset.UtcNow,
        };
    }

    /// <summary>The note of a directory; null when there is none yet.</summary>
    /// <exception cref="IOException">It cannot be read.</exception>
    public static MemberMetadata? Load(string dataPath)
    {
        if (DirectoryNote.Read(dataPath, FileName) is not { } bytes)
        {
            return null;
        }

        try
        {
            using var document = SavedText.ParseJson(bytes);
            DirectoryNote.CheckVersion(dataPath, document.RootElement.GetProperty("format").GetInt32());
            var metadata = document.Deserialize(ServerJson.Default.MemberMetadata);
            return metadata is { Format: >= ClusterVersion.Initial }
                && metadata.Members.Concat(metadata.FormerMembers ?? []).All(member => member is not null)
                ? metadata
                : throw new FormatException(
                    metadata?.Format >= ClusterVersion.Initial
                        ? "a member is null"
                        : $"invalid format {metadata?.Format}");
        }
        catch (Exception error) when (error is JsonException or KeyNotFoundException or InvalidOperationException
            or FormatException)
        {
            throw new IOException(
                $"{Path.Combine(dataPath, FileName)}: cannot read the node's identity ({error.Message}). Restore the "
                + "file or, if other members have the data, move the directory away and start the node with --join URL "
                + "in place of --initial-cluster. Without them or a backup, use 'kvorum snapshot salvage'.",
                error);
        }
    }

    /// <param name="members">Those of the latest cluster first.</param>
    public MemberMetadata WithFormerMembers(IEnumerable<ServerMember> members) =>
        this with { FormerMembers = [.. members.Distinct().Take(FormerMembersMax)] };

    public bool IsForced() => Snapshot?.StartsWith(ForcedPrefix, StringComparison.Ordinal) == true;

    /// <summary>Whether the node began as a cluster of one, with an empty store.</summary>
    public bool IsFounder() => this is { Snapshot: null, IsJoined: false, Members.Count: 1 };

    public void Save(string dataPath) =>
        DirectoryNote.Save(dataPath, FileName, ServerJson.ToBytes(this, isIndented: true));
}
