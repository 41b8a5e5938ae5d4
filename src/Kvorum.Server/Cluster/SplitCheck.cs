using Kvorum.Server.Doctor;

namespace Kvorum.Server;

/// <summary>
/// Finds nodes that belong together but run in different clusters. Some call this node. Those that were forced or
/// restored separately never do, so a new directory asks the addresses of its former and its configured members.
/// </summary>
internal sealed class SplitCheck(ServerContext context, MemberNote note, Replacement replacement, LiveCredentials tls)
{
    /// <summary>A former member runs for a moment before it is told.</summary>
    private const int RoundsMin = 3;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    /// <summary>Later, the addresses may serve other purposes.</summary>
    private static readonly TimeSpan AgeMax = TimeSpan.FromDays(1);

    private volatile Finding[] _findings = [];

    /// <summary>Thread-safe.</summary>
    public IReadOnlyList<Finding> Findings => _findings;

    public async Task RunAsync(CancellationToken stop)
    {
        Dictionary<string, int> rounds = [];
        while (true)
        {
            var asked = await Task.WhenAll(Absent().Select(member => AskAsync(member, stop))).ConfigureAwait(false);
            Finding[] found = [.. asked.Append(Called(replacement.TakeForeignCaller())).OfType<Finding>()];

            rounds = found.DistinctBy(finding => finding.Key)
                .ToDictionary(finding => finding.Key, finding => rounds.GetValueOrDefault(finding.Key) + 1);
            _findings = [.. found.Where(finding => rounds[finding.Key] >= RoundsMin)];
            await Task.Delay(Interval, context.Time, stop).ConfigureAwait(false);
        }
    }

    /// <summary>Former and configured members whose address no present member has.</summary>
    private IEnumerable<ServerMember> Absent()
    {
        var members = context.Status.Members;
        if (members.Count == 0 || !(context.Time.GetUtcNow() - note.Created < AgeMax))
        {
            return [];
        }

        Uri?[] present =
        [
            MemberUrl.OwnPeerUrl(context.Options),
            .. members.Select(member => ServerMember.Of("", 0, context.Members.AddressOf(member).PeerUrl).PeerUrl),
        ];
        return context.Options.InitialCluster.Select(member => new ServerMember(member.Name, 0, member.PeerUrl))
            .Concat(replacement.IsInPlace ? note.FormerMembers ?? [] : []).DistinctBy(member => member.PeerUrl)
            .Where(member => !present.Any(url => Replacement.IsSameAddress(url, member.PeerUrl)));
    }

    private async Task<Finding?> AskAsync(ServerMember member, CancellationToken stop) =>
        member.PeerUrl is { } url
        && await PeerHttp.WhoIsThereAsync(url, tls, stop).ConfigureAwait(false) is { } other
        && other.ClusterId != note.ClusterId
            ? new Finding(
                Severity.Broken, "split-cluster",
                $"{member.Name} at {url}, a former or configured member, runs in another cluster: "
                + $"{other.ClusterId:x16}.",
                "Decide which cluster keeps its data, and stop the other. Add its nodes again with empty data "
                + "directories and --join. Force a new cluster on one node only, and restore every node with the same "
                + "--initial-cluster.")
            {
                Nodes = [member.Name],
            }
            : null;

    private Finding? Called(ulong? cluster) => cluster is null ? null : new Finding(
        Severity.Weak, "foreign-peer",
        $"A node of another cluster, {cluster:x16}, keeps calling {note.Name} as one of its members.",
        "The log names its address. A node that has lost its data needs an empty data directory, the cluster's "
        + "--initial-cluster and --initial-cluster-state existing. Stop a member of a cluster that was replaced.")
    {
        Nodes = [note.Name],
    };
}
