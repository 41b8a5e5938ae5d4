using System.Diagnostics;
using Kvorum.Client;
using Kvorum.Server.Documents;

namespace Kvorum.Commands.Client;

/// <summary>Fetches a node's status from <c>GET /</c>.</summary>
internal static class NodeStatusQuery
{
    /// <summary>Queries one node without retries. A failure is returned as a report with a problem.</summary>
    public static async Task<NodeReport> AskAsync(
        KvorumClient client, Uri endpoint, TimeSpan timeout, CancellationToken cancel)
    {
        var call = RestRequest.Get("/");
        var clock = Stopwatch.StartNew();
        var attempt = await client.SendToAsync(endpoint, call, timeout, cancel).ConfigureAwait(false);
        return attempt.Response is { IsSuccess: true } response
            ? NodeReport.Parse(endpoint, response.Body, DateTimeOffset.UtcNow, clock.Elapsed)
            : new NodeReport { Endpoint = endpoint, Problem = attempt.Problem, Causes = attempt.Causes };
    }
}
