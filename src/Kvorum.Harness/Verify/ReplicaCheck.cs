using Kvorum.Client;
using Kvorum.Commands.Doctor;

namespace Kvorum.Harness.Verify;

/// <summary>Checks that all nodes have the same watch events, contents and state hash.</summary>
internal sealed class ReplicaCheck(ProcessCluster cluster)
{
    private readonly SortedDictionary<string, WatchEvent> _contents = new(StringComparer.Ordinal);

    private readonly (WatchLog Log, KvorumClient Client)[] _watches =
    [
        (new WatchLog("the cluster"), cluster.Client),
        .. cluster.Pinned.Select(pinned => (new WatchLog(pinned.Key.Name), pinned.Value)),
    ];

    /// <summary>The revision that all watches have reached. Compacting up to it must not cancel any of them.</summary>
    public long WatchedRevision => _watches.Min(watch => watch.Log.Revision);

    public Task[] StartWatches(CancellationToken cancel) =>
        [.. _watches.Select(watch => watch.Log.RunAsync(watch.Client, cancel))];

    /// <summary>
    /// Returns the watch events since the previous call, up to a revision, after checking that all watches received the
    /// same ones.
    /// </summary>
    public async Task<List<WatchEvent>> TakeEventsAsync(long revision, CancellationToken cancel)
    {
        List<WatchEvent>? first = null;
        foreach (var (log, _) in _watches)
        {
            await Eventually.TrueAsync($"{log.Name} to reach {revision}", () => log.Revision >= revision, cancel);
            var events = log.Take(revision);
            first ??= events;
            RequireEqual("watch", log.Name, events, first);
        }

        return first ?? [];
    }

    /// <summary>Applies the events to a model of the store, and compares every node with it.</summary>
    public async Task CompareContentsAsync(List<WatchEvent> events, long revision, CancellationToken cancel)
    {
        foreach (var change in events)
        {
            _contents[change.Key] = change;
            if (change.Value is null)
            {
                _contents.Remove(change.Key);
            }
        }

        var options = new ReadOptions { AtRevision = revision };
        foreach (var (node, client) in cluster.Pinned)
        {
            var items = await Eventually.GetAsync(
                $"{node.Name} to list its keys",
                () => client.ScanAsync(KeyRange.All, options, cancel).ToListAsync(cancel).AsTask(), cancel);
            RequireEqual("state", node.Name, items.ConvertAll(item => WatchEvent.Of(item)), [.. _contents.Values]);
        }
    }

    public async Task CompareHashesAsync(CancellationToken cancel)
    {
        var hashes = new StateHashes([.. cluster.Nodes.Select(node => node.Name)]);
        var comparison = await Eventually.GetAsync("state hashes at a common index", async () =>
        {
            var statuses = await Task.WhenAll(cluster.Nodes.Select(node => cluster.StatusAsync(node, cancel)));
            foreach (var status in statuses.Where(status => status.StateHash.Length > 0))
            {
                hashes.Add(status.Name, status.StateHashIndex, status.StateHash);
            }

            return hashes.Compare();
        }, cancel, found => found is not null);
        if (comparison is { IsEqual: false })
        {
            throw new AnomalyException("state", $"by the hash at index {comparison.At}, {comparison.Difference()}.");
        }
    }

    private static void RequireEqual(string check, string source, List<WatchEvent> found, List<WatchEvent> expected)
    {
        var same = found.Zip(expected).TakeWhile(pair => pair.First == pair.Second).Count();
        if (same < Math.Max(found.Count, expected.Count))
        {
            throw new AnomalyException(check, $"{source}: expected {Show(expected)}, found {Show(found)}.");
        }

        string Show(List<WatchEvent> events) => events.ElementAtOrDefault(same)?.ToString() ?? "nothing more";
    }
}
