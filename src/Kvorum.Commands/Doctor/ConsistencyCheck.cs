using System.Diagnostics;
using System.Globalization;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server.Documents;

namespace Kvorum.Commands.Doctor;

/// <summary>The result of comparing the replicas.</summary>
/// <param name="State">The state hashes at one log index; null if no common index was found in time.</param>
/// <param name="Keys">The hashes of all keys and their history at one revision; null if unavailable.</param>
/// <param name="Missing">Nodes that did not take part, and why.</param>
internal sealed record ConsistencyResult(
    HashComparison? State, HashComparison? Keys, IReadOnlyList<(string Node, string Why)> Missing)
{
    /// <summary>A result for each node that has a Redis mirror; null without --mirrors.</summary>
    public IReadOnlyList<MirrorResult>? Mirrors { get; init; }

    /// <summary>
    /// Endpoints that did not respond and do not belong to any current member, such as the endpoint of a replaced
    /// member.
    /// </summary>
    public IReadOnlyList<NodeReport> Ignored { get; init; } = [];

    public bool AreNodesEqual => State is not { IsEqual: false } && Keys is not { IsEqual: false };

    /// <summary>
    /// Whether all copies are equal; null if a node or mirror is missing or the keys could not be compared.
    /// </summary>
    public bool? IsConsistent => !AreNodesEqual || Mirrors?.Any(one => one.Found is { IsEqual: false }) == true ? false
        : Missing.Count == 0 && Keys is not null && Mirrors?.All(one => one.Found is not null) != false ? true
        : null;
}

/// <summary>
/// Compares all replicas in two ways. The running state hash covers every log entry, but requires observing the nodes
/// at the same index, which a busy cluster rarely allows. The key hash is computed on demand at a revision that all
/// nodes have reached, so it works under any load.
/// </summary>
internal sealed class ConsistencyCheck(KvorumClient client, IReadOnlyList<Uri> endpoints, TimeSpan timeout)
{
    /// <summary>
    /// How long to poll the nodes in search of a log index at which all of them have reported a state hash.
    /// </summary>
    public static readonly TimeSpan CommonIndexMax = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The minimum timeout of a request. It applies even when the check's overall timeout has expired.
    /// </summary>
    private static readonly TimeSpan RequestTimeoutMin = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    private readonly Stopwatch _clock = Stopwatch.StartNew();

    /// <summary>
    /// The timeout for the next request: the check's remaining time, but at least <c>RequestTimeoutMin</c>. Without
    /// that minimum, one slow node could use up the time and make the others seem unresponsive.
    /// </summary>
    private TimeSpan Left => TimeSpan.FromTicks(Math.Max((timeout - _clock.Elapsed).Ticks, RequestTimeoutMin.Ticks));

    /// <exception cref="CommandFailedException">
    /// No node responds, or the nodes belong to different clusters.
    /// </exception>
    public async Task<ConsistencyResult> RunAsync(CancellationToken cancel)
    {
        var view = await ClusterView.AskAsync(client, endpoints, timeout, cancel).ConfigureAwait(false);
        NodeReport[] nodes = [.. view.Answered];
        if (nodes.Length == 0)
        {
            throw new CommandFailedException(
                ExitCode.Unavailable,
                $"No node responded: {string.Join("; ", view.Nodes.Select(node => $"{node.Title}: {node.Problem}"))}",
                view.Nodes.Aggregate(FailureCauses.None, (all, node) => all | node.Causes));
        }

        if (nodes.Select(node => node.ClusterId).Distinct().Count() > 1)
        {
            throw new CommandFailedException(
                ExitCode.Usage, "The endpoints belong to different clusters.");
        }

        _clock.Restart(); // Restart the timeout, so that waiting for a hung node does not shorten the comparison.
        // The member list can be empty, because a node that is repairing its log reports no members.
        var areAllHere = view.Membership?.Members is { Count: > 0 } members
            && members.All(member => nodes.Any(node => node.NodeId == member.Id));
        var silent = view.Nodes.Where(node => node.Problem is not null).ToArray();
        var missing = (areAllHere ? [] : silent).Select(node => (node.Title, view.ProblemOf(node))).ToList();
        var state = await CompareStatesAsync(nodes, cancel).ConfigureAwait(false);
        var (keys, problem) = await CompareKeysAsync(nodes, cancel).ConfigureAwait(false);
        if (problem is not null)
        {
            missing.Add(problem.Value);
        }

        return new ConsistencyResult(state, keys, missing) { Ignored = areAllHere ? silent : [] };
    }

    private async Task<HashComparison?> CompareStatesAsync(NodeReport[] nodes, CancellationToken cancel)
    {
        var hashes = new StateHashes([.. nodes.Select(node => node.Name)]);
        var reports = nodes;
        while (true)
        {
            foreach (var report in reports.Where(report => report.Problem is null))
            {
                hashes.Add(report.Name, report.StateHashIndex, report.StateHash);
            }

            if (hashes.Compare() is { } found)
            {
                return found;
            }

            if (_clock.Elapsed > CommonIndexMax || _clock.Elapsed > timeout)
            {
                return StateHashes.EarlierDifference(reports);
            }

            await Task.Delay(Pause, cancel).ConfigureAwait(false);
            reports = await AskAgainAsync(nodes, cancel).ConfigureAwait(false);
        }
    }

    private Task<NodeReport[]> AskAgainAsync(NodeReport[] nodes, CancellationToken cancel) => Task.WhenAll(
        nodes.Select(node => node.Endpoint).OfType<Uri>()
            .Select(endpoint => NodeStatusQuery.AskAsync(client, endpoint, Left, cancel)));

    /// <summary>
    /// Compares the nodes' key hashes at the highest revision that all nodes have reached. Retries if a concurrent
    /// compaction makes the hashes incomparable.
    /// </summary>
    private async Task<(HashComparison? Keys, (string Node, string Why)? Problem)> CompareKeysAsync(
        NodeReport[] nodes, CancellationToken cancel)
    {
        while (true)
        {
            var reports = await AskAgainAsync(nodes, cancel).ConfigureAwait(false);
            var silent = Array.Find(reports, report => report.Problem is not null);
            var revision = silent is null ? reports.Min(report => report.Revision) : 0;
            var questions = silent is null ? reports.Select(report => HashAsync(report, revision, cancel)) : [];
            var hashes = await Task.WhenAll(questions).ConfigureAwait(false);
            if (silent is null && hashes.All(hash => hash.Problem is null)
                && hashes.Select(hash => hash.CompactedRevision).Distinct().Count() == 1)
            {
                return (new HashComparison(revision, [.. hashes
                    .OrderBy(hash => hash.Node, StringComparer.Ordinal)
                    .Select(hash => (hash.Node, hash.Hash))]), null);
            }

            if (_clock.Elapsed > timeout)
            {
                var failed = Array.Find(hashes, hash => hash.Problem is not null);
                return (null, silent is not null ? (silent.Title, silent.Problem ?? "")
                    : failed is not null ? (failed.Node, failed.Problem ?? "")
                    : (reports[0].Name, "its history is compacted faster than it can be compared"));
            }

            await Task.Delay(Pause, cancel).ConfigureAwait(false);
        }
    }

    private async Task<KeysHash> HashAsync(NodeReport node, long revision, CancellationToken cancel)
    {
        var endpoint = node.Endpoint ?? endpoints[0]; // A node that responded always has an endpoint.
        var attempt = await client.HashAtAsync(endpoint, revision, Left, cancel).ConfigureAwait(false);
        return attempt.Response is { } response
            ? new KeysHash(
                node.Name, response.Hash.ToString(CultureInfo.InvariantCulture), response.CompactRevision, null)
            : AuthErrors.RefusalOf(attempt.Problem) is { } refusal
                ? throw refusal
                : new KeysHash(node.Name, "", 0, attempt.Problem);
    }

    private sealed record KeysHash(string Node, string Hash, long CompactedRevision, string? Problem);
}
