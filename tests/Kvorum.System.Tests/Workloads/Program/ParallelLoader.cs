using System.Collections.Concurrent;
using Kvorum.Client;

namespace Kvorum.Workloads;

/// <summary>Workers that share a client put large values without a pause.</summary>
internal sealed class ParallelLoader(Application application, int workers, int keysPerWorker, int valueBytes)
    : OrdinaryWorkload(workers)
{
    private readonly KvorumClient _client = application.Connect();
    private readonly byte[][] _values = [.. Enumerable.Range(0, workers).Select(seed => RandomBytes(valueBytes, seed))];
    private readonly int[] _puts = new int[workers];
    private readonly ConcurrentDictionary<string, (int Worker, long Revision)> _written = [];

    protected override async Task<int> StepAsync(int worker)
    {
        var key = $"{Application.Prefix}{worker}/{_puts[worker]++ % keysPerWorker}";
        _written[key] = (worker, await _client.PutAsync(key, _values[worker]));
        return 1;
    }

    protected override async Task FinishTurnAsync()
    {
        foreach (var (key, (worker, revision)) in _written)
        {
            var item = await _client.GetAsync(key);
            Expect($"The revision of {key}", revision, item?.ModRevision);
            Expect($"{key} has its value", true, item?.Value.Span.SequenceEqual(_values[worker]));
        }

        // 0.2 keeps all history, so many turns would fill it.
        using var root = application.ConnectAsRoot();
        await root.CompactAsync(_written.Values.Max(put => put.Revision));
    }
}
