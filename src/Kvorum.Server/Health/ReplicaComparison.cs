namespace Kvorum.Server;

/// <summary>Fetches the other members' status once a minute, and compares the state hashes. It only reports.</summary>
internal sealed class ReplicaComparison(ServerContext context, StatusSources sources)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private volatile Finding[] _findings = [];
    private volatile Note[] _notes = [];

    /// <summary>The result of the latest comparison. Thread-safe.</summary>
    public IReadOnlyList<Finding> Findings => _findings;

    /// <summary>The notes on settings that differed in the latest comparison. Thread-safe.</summary>
    public IReadOnlyList<Note> Differences => _notes;

    public async Task RunAsync(CancellationToken stop)
    {
        using var timer = new PeriodicTimer(Interval, context.Time);
        while (await timer.WaitForNextTickAsync(stop).ConfigureAwait(false))
        {
            await CompareAsync(stop).ConfigureAwait(false);
        }
    }

    public async Task CompareAsync(CancellationToken stop)
    {
        // Ask only connected members. One that the handshake refuses may have the same ids, but another cluster's log.
        var status = context.Status;
        var peers = status.Members.Where(member => member.IsConnected && member.Node != status.Node);
        var own = StatusRoutes.OwnReport(context, sources, SelfReport.Empty);
        var others = await Task.WhenAll(peers.Select(peer => AskAsync(peer.Node, stop))).ConfigureAwait(false);
        _findings = [.. ReplicaFindings.Of(own, others.OfType<NodeReport>())];
        _notes = [.. Notes.OfLimits([own, .. others.OfType<NodeReport>()])];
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
