using System.Globalization;
using System.Text;
using System.Text.Json;
using Kvorum.Node;

namespace Kvorum.Server.Etcd.Snapshots;

/// <summary>Members as etcd keeps them in its database: under their id, as JSON.</summary>
internal static class SnapshotMember
{
    /// <summary>The members whose address is known, by rising key.</summary>
    public static IReadOnlyList<BucketRow> ToRows(IReadOnlyList<MemberStatus> members)
    {
        var rows = new SortedDictionary<string, byte[]>(StringComparer.Ordinal);
        foreach (var member in members)
        {
            if (member.Address is { PeerUrl.Length: > 0 } address)
            {
                var row = new MemberRow(
                    member.Node, [address.PeerUrl], !member.IsVoter, address.Name, address.ClientUrls);
                rows.Add(member.Node.ToString("x", CultureInfo.InvariantCulture), ServerJson.ToBytes(row));
            }
        }

        return [.. rows.Select(row => new BucketRow(Encoding.ASCII.GetBytes(row.Key), row.Value))];
    }

    public static byte[] ToConfState(IReadOnlyList<MemberStatus> members)
    {
        return ServerJson.ToBytes(new ConfStateRow(Ids(isVoter: true), Ids(isVoter: false)));

        ulong[]? Ids(bool isVoter) => members.Any(member => member.IsVoter == isVoter)
            ? [.. members.Where(member => member.IsVoter == isVoter).Select(member => member.Node)]
            : null;
    }

    /// <summary>Reads what any etcd or Kvorum wrote; what is not there stays empty.</summary>
    /// <exception cref="InvalidDataException">It is no member.</exception>
    public static EtcdSnapshotMember FromRow(in BucketRow row, string path)
    {
        try
        {
            var member = ServerJson.Read<MemberRow>(row.Value.Span);
            return new(member.Id, member.Name ?? "", Urls(member.PeerURLs), Urls(member.ClientURLs), member.IsLearner);
        }
        catch (JsonException e)
        {
            throw new InvalidDataException($"{path}: expected a member of a cluster, found {e.Message}", e);
        }
    }

    /// <summary>Voters and learners of raftpb.ConfState, for a file that has nothing but their ids.</summary>
    /// <exception cref="InvalidDataException">It is something else.</exception>
    public static IEnumerable<EtcdSnapshotMember> FromConfState(ReadOnlyMemory<byte> json, string path)
    {
        try
        {
            var state = ServerJson.Read<ConfStateRow>(json.Span);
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
