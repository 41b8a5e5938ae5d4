using System.Diagnostics;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;

namespace Kvorum.Commands.Doctor;

/// <summary>Samples every node's status, readiness and metrics twice, so that the diagnosis can see trends.</summary>
internal sealed class Examination(KvorumClient client, IReadOnlyList<Uri> endpoints, TimeSpan timeout)
{
    /// <summary>The time between the two samples. It is longer than a typical election takes.</summary>
    public static readonly TimeSpan Pause = TimeSpan.FromSeconds(2);

    public async Task<Checkup> RunAsync(CancellationToken cancel)
    {
        var clock = Stopwatch.StartNew();
        var (_, before) = await SampleAsync(timeout, cancel).ConfigureAwait(false);

        // If a hung node made the first sample take the whole timeout, enough time has passed between the samples. Skip
        // the pause, and use a shorter timeout for the second sample.
        var hasWaited = clock.Elapsed >= timeout && timeout >= Pause;
        if (!hasWaited && before.Any(look => look.Report.Problem is null))
        {
            await Task.Delay(Pause, cancel).ConfigureAwait(false);
        }

        var seconds = clock.Elapsed.TotalSeconds;
        var (membership, now) = await SampleAsync(hasWaited ? timeout * 0.6 : timeout, cancel).ConfigureAwait(false);
        return Checkup.Of(before, now, membership, seconds);
    }

    private async Task<(MembersReport? Membership, NodeProbeResult[] Nodes)> SampleAsync(
        TimeSpan limit, CancellationToken cancel)
    {
        var view = await ClusterView.AskAsync(client, endpoints, limit, cancel).ConfigureAwait(false);
        view = await RelayedStatus.AddAsync(view, client, limit, cancel).ConfigureAwait(false);
        var looks = await Task.WhenAll(view.Nodes.Select(async node =>
        {
            var notReady = NotReadyAsync(node, cancel);
            var page = await GetAsync(node, "/metrics", cancel).ConfigureAwait(false);
            var syncs = page?.Response is { IsSuccess: true } response
                ? SyncTimes.Parse(response.Text)
                : null;
            return new NodeProbeResult(node, syncs, await notReady.ConfigureAwait(false));
        })).ConfigureAwait(false);
        return (view.Membership, looks);
    }

    /// <summary>Returns the node's failing readiness checks; null if it is ready or cannot be queried.</summary>
    private async Task<string?> NotReadyAsync(NodeReport node, CancellationToken cancel) =>
        await GetAsync(node, "/readyz?verbose", cancel).ConfigureAwait(false)
            is { Outcome: not AttemptOutcome.Answered, Response: { } response }
            ? NodeProbeResult.FailedChecks(response.Text)
            : null;

    private async Task<Attempt<RestResponse>?> GetAsync(NodeReport node, string path, CancellationToken cancel) =>
        node is { Problem: null, Via: null, Endpoint: { } endpoint }
            ? await client.SendToAsync(endpoint, RestRequest.Get(path), timeout, cancel)
                .ConfigureAwait(false)
            : null;
}
