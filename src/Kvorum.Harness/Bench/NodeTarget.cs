using System.Runtime.CompilerServices;
using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Harness.Bench;

/// <summary>Calls the nodes of a <see cref="LocalCluster"/> directly, as an embedding application would.</summary>
/// <remarks>
/// The async methods use pooled builders, so that the load generator's own allocations do not distort the measurements.
/// </remarks>
internal sealed class NodeTarget(LocalCluster cluster, BenchSettings settings) : AsyncTarget(settings.KeysNamed)
{
    private readonly byte[] _value = KeyPreloader.Value(settings.ValueBytes);
    private KvorumNode[] _targets = [];

    public override (long Count, TimeSpan Total)? Syncs
    {
        get
        {
            var count = 0L;
            var microseconds = 0L;
            foreach (var node in cluster.Running)
            {
                foreach (var bucket in node.Metrics.Sync.Counts)
                {
                    count += bucket;
                }

                microseconds += node.Metrics.Sync.SumMicroseconds;
            }

            return (count, TimeSpan.FromMicroseconds(microseconds));
        }
    }

    public override void Prepare()
    {
        var nodes = cluster.Running.ToArray();
        var leader = nodes.FirstOrDefault(node => node.Status.Role == NodeRole.Leader) ?? nodes[0];
        _targets = settings.ViaLeader ? [leader] : nodes;
    }

    protected override ValueTask CallAsync(LoadOperation operation, int caller, int key)
    {
        var target = _targets[caller % _targets.Length];
        return operation switch
        {
            LoadOperation.Put => ProposeAsync(target, new Put(Key(key), _value)),
            LoadOperation.Txn => ProposeAsync(target, UpdateOf(Key(key))),
            LoadOperation.RangeLocal => ReadAsync(target, Key(key), EndOf(key), Consistency.Local),
            _ => ReadAsync(target, Key(key), EndOf(key), Consistency.Linearizable),
        };
    }

    /// <summary>The exclusive end of a range read; empty for a single key.</summary>
    private ReadOnlyMemory<byte> EndOf(int key) => settings.RangeKeys == 1 ? default : Key(key + settings.RangeKeys);

    private Txn UpdateOf(ReadOnlyMemory<byte> key) => new(
        [new Compare(key, CompareTarget.CreateRevision, CompareOperator.Greater)],
        [new TxnOperation { Put = new Put(key, _value) }],
        [new TxnOperation { Range = new RangeQuery(key, default) }]);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask ProposeAsync(KvorumNode target, Command command)
    {
        var result = await target.ProposeAsync(command, settings.CallTimeout, CancellationToken.None)
            .ConfigureAwait(false);
        if (result.Status != CommandStatus.Ok)
        {
            throw new InvalidOperationException($"A write failed with {result.Status}.");
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask ReadAsync(
        KvorumNode target, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> end, Consistency consistency)
    {
        var query = new RangeQuery(key, end);
        var result = await target.ReadAsync(query, consistency, settings.CallTimeout, CancellationToken.None)
            .ConfigureAwait(false);
        if (result.Status != CommandStatus.Ok || result.Rows.Count == 0)
        {
            throw new InvalidOperationException(
                $"Reading a prefilled key returned {result.Status}, {result.Rows.Count} rows.");
        }
    }
}
