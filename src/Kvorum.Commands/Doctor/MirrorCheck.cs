using System.Diagnostics;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server.Documents;

namespace Kvorum.Commands.Doctor;

/// <summary>The result of comparing a node with its Redis mirror.</summary>
/// <param name="Found">The comparison; null if it did not complete.</param>
/// <param name="Problem">Why the comparison did not complete.</param>
internal sealed record MirrorResult(string Node, string Url, MirrorComparison? Found, string? Problem);

/// <summary>
/// Makes each node compare its Redis mirror with its own keys. Together with the comparison between the nodes, this
/// shows that all copies of the data are equal.
/// </summary>
internal sealed class MirrorCheck(KvorumClient client, IReadOnlyList<Uri> endpoints, TimeSpan timeout)
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    /// <returns>A result for each node that has a mirror.</returns>
    public async Task<IReadOnlyList<MirrorResult>> RunAsync(CancellationToken cancel)
    {
        var view = await ClusterView.AskAsync(client, endpoints, timeout, cancel).ConfigureAwait(false);
        return await Task.WhenAll(view.Answered
            .Where(node => node.Mirror is not null)
            .Select(node => CompareAsync(node, node.Endpoint ?? endpoints[0], cancel))).ConfigureAwait(false);
    }

    private async Task<MirrorResult> CompareAsync(NodeReport node, Uri endpoint, CancellationToken cancel)
    {
        var clock = Stopwatch.StartNew();
        var call = new RestRequest(HttpMethod.Post, "/v1/mirror/compare");
        var attempt = await client.SendToAsync(endpoint, call, timeout, cancel).ConfigureAwait(false);
        if (attempt.Response?.AccessError is { } refusal)
        {
            throw refusal;
        }

        if (attempt.Response is not { IsSuccess: true } response)
        {
            return new MirrorResult(node.Name, node.Mirror?.Url ?? "", null, attempt.Problem);
        }

        var number = NodeResponse.Read<ScheduledComparison>(response.Body).Comparison;
        while (true)
        {
            var report = await NodeStatusQuery.AskAsync(client, endpoint, timeout, cancel).ConfigureAwait(false);
            var mirror = report.Mirror ?? node.Mirror;
            if (mirror?.LastComparison is { } last && last.Number >= number)
            {
                return new MirrorResult(node.Name, mirror.Url, last, Problem: null);
            }

            if (clock.Elapsed > timeout)
            {
                return new MirrorResult(
                    node.Name, mirror?.Url ?? "", null,
                    report.Problem ?? mirror?.Problem ?? "the comparison exceeded --timeout");
            }

            await Task.Delay(Pause, cancel).ConfigureAwait(false);
        }
    }
}
