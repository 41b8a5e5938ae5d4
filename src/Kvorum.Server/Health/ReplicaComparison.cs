using Kvorum.Server.Documents;
using Kvorum.Server.Requests;
using Kvorum.Server.Status;

namespace Kvorum.Server.Health;

/// <summary>Fetches the other members' status once a minute, and compares the state hashes.</summary>
internal sealed class ReplicaComparison(ServerContext context, StatusSources sources)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private volatile Finding[] _findings = [];
    private volatile Note[] _notes = [];

    /// <summary>The result of the latest comparison. Thread-safe.</summary>
    public IReadOnlyList<Finding> Findings => _findings;

    /// <summary>The notes on settings that differed in the latest comparison. Thread-safe.</summary>
    public IReadOnlyList<Note> Differences => _notes;

    public Divergence Divergence { get; } = new(context);

    public async Task RunAsync(CancellationToken stop)
    {
        while (true)
        {
            // A withdrawn node compares often, so that it never leads for long and returns soon after a repair.
            var pause = context.Gate.Withdrawal is Withdrawal.Diverged ? context.Options.ElectionTimeout : Interval;
            await Task.Delay(pause, context.Time, stop).ConfigureAwait(false);
            await CompareAsync(stop).ConfigureAwait(false);
        }
    }

    public async Task CompareAsync(CancellationToken stop)
    {
        // Ask only connected members. One that the handshake refuses may have the same ids, but another cluster's log.
        var status = context.Status;
        var peers = status.Members.Where(member => member.IsConnected && member.Node != status.Node);
        var own = StatusRoutes.OwnReport(context, sources, SelfReport.Empty);
        var responses = await Task.WhenAll(peers.Select(peer => AskAsync(peer.Node, stop))).ConfigureAwait(false);
        NodeReport[] others = [.. responses.OfType<NodeReport>()];
        await Divergence.JudgeAsync(own, others, stop).ConfigureAwait(false);
        Finding[] withdrawn = Divergence.Index is { } index ? [ReplicaFindings.Withdrawn(own.Name, index)] : [];
        _findings = [.. withdrawn.Concat(ReplicaFindings.Of(own, others)).DistinctBy(finding => finding.Key)];
        _notes = [.. Notes.OfLimits([own, .. others])];
    }

    /// <returns>Null unless that member responds with its status.</returns>
    private async Task<NodeReport?> AskAsync(ulong node, CancellationToken stop)
    {
        try
        {
            using var http = context.NewMemberClient();
            var url = new Uri($"{context.Members.MemberUrlOf(node)}/");
            var report = NodeReport.Parse(null, await http.GetByteArrayAsync(url, stop).ConfigureAwait(false));
            return report.NodeId == MembersJson.IdText(node) ? report : null;
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            return null;
        }
    }
}
