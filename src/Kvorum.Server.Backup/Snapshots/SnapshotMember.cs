using System.Globalization;
using System.Text;
using System.Text.Json;
using Kvorum.Node;
using Kvorum.Server.Documents;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>Converts members to and from their form in etcd's database: JSON, keyed by the member id.</summary>
internal static class SnapshotMember
{
    /// <summary>Returns a row for each member whose address is known, in key order.</summary>
    public static IReadOnlyList<BucketRow> ToRows(IReadOnlyList<MemberStatus> members)
    {
        var rows = new SortedDictionary<string, byte[]>(StringComparer.Ordinal);
        foreach (var member in members)
        {
            if (member.Address is { PeerUrl.Length: > 0 } address)
            {
                var row = new MemberRow(
                    member.Node, [address.PeerUrl], !member.IsVoter, address.Name, address.ClientUrls);
                rows.Add(
                    member.Node.ToString("x", CultureInfo.InvariantCulture),
                    JsonSerializer.SerializeToUtf8Bytes(row, SnapshotJson.Default.MemberRow));
            }
        }

        return [.. rows.Select(row => new BucketRow(Encoding.ASCII.GetBytes(row.Key), row.Value))];
    }

    public static byte[] ToConfState(IReadOnlyList<MemberStatus> members)
    {
        return JsonSerializer.SerializeToUtf8Bytes(
            new ConfStateRow(Ids(isVoter: true), Ids(isVoter: false)), SnapshotJson.Default.ConfStateRow);

        ulong[]? Ids(bool isVoter) => members.Any(member => member.IsVoter == isVoter)
            ? [.. members.Where(member => member.IsVoter == isVoter).Select(member => member.Node)]
            : null;
    }

    /// <summary>Parses a member written by any version of etcd or Kvorum. Missing fields become empty.</summary>
    /// <exception cref="InvalidDataException">The row does not describe a member.</exception>
    public static EtcdSnapshotMember FromRow(in BucketRow row, string path)
    {
        try
        {
            var member = ServerJson.Read<MemberRow>(row.Value.Span, SnapshotJson.Default);
            return new(member.Id, member.Name ?? "", Urls(member.PeerURLs), Urls(member.ClientURLs), member.IsLearner);
        }
        catch (JsonException e)
        {
            throw new InvalidDataException($"{path}: expected a member of a cluster, found {e.Message}", e);
        }
    }

    /// <summary>
    /// Parses the voters and learners of a raftpb.ConfState, for a snapshot that has only the members' ids.
    /// </summary>
    /// <exception cref="InvalidDataException">The JSON is not a ConfState.</exception>
    public static IEnumerable<EtcdSnapshotMember> FromConfState(ReadOnlyMemory<byte> json, string path)
    {
        try
        {
            var state = ServerJson.Read<ConfStateRow>(json.Span, SnapshotJson.Default);
            return [.. Of(state.Voters, isLearner: false), .. Of(state.Learners, isLearner: true)];

            static IEnumerable<EtcdSnapshotMember> Of(ulong[]? ids, bool isLearner) =>
                (ids ?? []).Select(id => new EtcdSnapshotMember(id, "", [], [], isLearner));
        }
        catch (JsonException e)
        {
            throw new InvalidDataException($"{path}: expected voters and learners, found {e.Message}", e);
        }
    }

    private static string[] Urls(IReadOnlyList<string?>? urls) => [.. (urls ?? []).Select(url => url ?? "")];
}
