using System.Text.Json;
using System.Text.Json.Serialization;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Documents;

/// <summary>
/// The file member.json in the data directory (docs/internals/formats.md), which records the node's identity and how it
/// entered its cluster. A restart uses it instead of the initial cluster flags.
/// </summary>
/// <param name="Token">The initial cluster token; null for a node that joined later.</param>
/// <param name="Members">The members to contact until the current membership is known, including this node.</param>
internal sealed record MemberMetadata(
    string Name,
    [property: JsonConverter(typeof(HexConverter))] ulong Node,
    [property: JsonConverter(typeof(HexConverter)), JsonPropertyName("cluster")] ulong ClusterId,
    string? Token,
    [property: JsonPropertyOrder(1)] IReadOnlyList<ServerMember> Members)
{
    public const string FileName = DataPathCheck.MemberFileName;

    /// <summary>The prefix of <see cref="Snapshot"/> in a cluster that was created by --force-new-cluster.</summary>
    public const string ForcedPrefix = "forced-";

    private const int FormerMembersMax = 64;

    /// <summary>
    /// The SHA-256, in hexadecimal, of the snapshot from which the cluster was restored. If the restore discarded the
    /// history, the hash is followed by '+' and how the revision was raised. Null if the cluster began empty.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Snapshot { get; init; }

    /// <summary>
    /// This file's format version, which is raised to the cluster version that the data directory requires. The storage
    /// layer's identity file already enforces that requirement, but a build that supports only version 1 would report
    /// the identity file as corrupt. Such a build reads this metadata file first, so this field makes it fail with a
    /// clearer error.
    /// </summary>
    [JsonPropertyOrder(-1)]
    public int Format { get; init; } = ClusterVersion.Initial;

    /// <summary>When the directory got this identity; null if a release up to 0.3 wrote the file.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public DateTimeOffset? Created { get; init; }

    /// <summary>
    /// The node's peer URL at its last start; null if that is still the URL listed in <see cref="Members"/>.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    [JsonConverter(typeof(UrlConverter))]
    public Uri? MovedTo { get; init; }

    /// <summary>
    /// If this cluster was created from another cluster's data, the known members of that other cluster.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    [JsonPropertyOrder(2)]
    public IReadOnlyList<ServerMember>? FormerMembers { get; init; }

    /// <inheritdoc cref="NodeOptions.UsedRevision"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long UsedRevision { get; init; }

    /// <summary>Whether this node joined an existing cluster, instead of being one of its initial members.</summary>
    public bool IsJoined => Token is null;

    /// <summary>
    /// Creates the metadata for an initial member of a new cluster, from the initial cluster settings.
    /// </summary>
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

    /// <summary>Reads the metadata from a data directory; returns null if it has none yet.</summary>
    /// <exception cref="IOException">The file is unreadable or invalid.</exception>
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
                + "in place of --initial-cluster. Without them, try 'kvorum snapshot salvage' before restoring a "
                + "backup.",
                error);
        }
    }

    /// <param name="members">
    /// The members of the clusters that this cluster's data came from. List the most recent cluster's members first,
    /// because only the first 64 are kept.
    /// </param>
    public MemberMetadata WithFormerMembers(IEnumerable<ServerMember> members) =>
        this with { FormerMembers = [.. members.Distinct().Take(FormerMembersMax)] };

    public bool IsForced() => Snapshot?.StartsWith(ForcedPrefix, StringComparison.Ordinal) == true;

    /// <summary>Whether the node began as a cluster of one, with an empty store.</summary>
    public bool IsFounder() => this is { Snapshot: null, IsJoined: false, Members.Count: 1 };

    public void Save(string dataPath) =>
        DirectoryNote.Save(dataPath, FileName, ServerJson.ToBytes(this, isIndented: true));
}
