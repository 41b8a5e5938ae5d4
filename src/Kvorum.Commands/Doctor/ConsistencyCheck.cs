using System.Diagnostics;
using System.Globalization;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server.Doctor;

namespace Kvorum.Commands.Doctor;

/// <summary>What came of comparing the replicas.</summary>
/// <param name="State">All effects of the log up to one index; null when no index was common in time.</param>
/// <param name="Keys">All keys with their history up to one revision; null when they could not be compared.</param>
/// <param name="Missing">Nodes that did not take part, and why.</param>
internal sealed record ConsistencyResult(
    HashComparison? State, HashComparison? Keys, IReadOnlyList<(string Node, string Why)> Missing)
{
    /// <summary>One for each node that has a Redis mirror; null when nobody asked for them.</summary>
    public IReadOnlyList<MirrorResult>? Mirrors { get; init; }

    /// <summary>Endpoints that did not respond and belong to no member, such as that of a replaced one.</summary>
    public IReadOnlyList<NodeReport> Ignored { get; init; } = [];

    public bool AreNodesEqual => State is not { IsEqual: false } && Keys is not { IsEqual: false };

    /// <summary>Null: not decided, because a node or mirror is missing or nothing could be compared.</summary>
    public bool? IsConsistent => !AreNodesEqual || Mirrors?.Any(one => one.Found is { IsEqual: false }) == true ? false
        : Missing.Count == 0 && Keys is not null && Mirrors?.All(one => one.Found is not null) != false ? true
        : null;
}

/// <summary>
/// Compares all replicas in two ways. The state hash runs along with the log and covers everything in it, but two nodes
/// must be caught at one index, which a busy cluster rarely allows. The hash of all keys is computed anew from what
/// each node has, at a revision that all have reached, and so works under any load.
/// </summary>
internal sealed class ConsistencyCheck(KvorumClient client, IReadOnlyList<Uri> endpoints, TimeSpan timeout)
{
    /// <summary>Nodes that have not stood at one index by then are busy.</summary>
    public static readonly TimeSpan CommonIndexMax = TimeSpan.FromSeconds(2);

    /// <summary>What a node has for an answer, however late it is asked.</summary>
    private static readonly TimeSpan QuestionMin = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    private readonly Stopwatch _clock = Stopwatch.StartNew();

    /// <summary>For the next question. No node is called silent because another one took all the time.</summary>
    private TimeSpan Left => timeout - _clock.Elapsed is var left && left > QuestionMin ? left : QuestionMin;

    /// <exception cref="CommandFailedException">No node answers, or they are nodes of several clusters.</exception>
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

        _clock.Restart(); // A node that hung must not take the time of the others.
        var areAllHere = view.Membership?.Members is { Count: > 0 } members // A node that repairs its log lists none.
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
                return null;
            }

            await Task.Delay(Pause, cancel).ConfigureAwait(false);
            reports = await AskAgainAsync(nodes, cancel).ConfigureAwait(false);
        }
    }

    private Task<NodeReport[]> AskAgainAsync(NodeReport[] nodes, CancellationToken cancel) => Task.WhenAll(
        nodes.Select(node => node.Endpoint).OfType<Uri>()
            .Select(endpoint => NodeQuestion.AskAsync(client, endpoint, Left, cancel)));

    /// <summary>
    /// At the revision of the node that is least far. A compaction between two answers makes them incomparable, and is
    /// no difference: then it begins anew.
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
        var endpoint = node.Endpoint ?? endpoints[0]; // A node that has answered has one.
        var attempt = await client.HashAtAsync(endpoint, revision, Left, cancel).ConfigureAwait(false);
        return attempt.Answer is { } answer
            ? new KeysHash(node.Name, answer.Hash.ToString(CultureInfo.InvariantCulture), answer.CompactRevision, null)
            : AuthErrors.RefusalOf(attempt.Problem) is { } refusal
                ? throw refusal
                : new KeysHash(node.Name, "", 0, attempt.Problem);
    }

    private sealed record KeysHash(string Node, string Hash, long CompactedRevision, string? Problem);
}
