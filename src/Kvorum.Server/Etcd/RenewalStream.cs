using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Etcd;

/// <summary>
/// One LeaseKeepAlive stream. etcd's clients renew all their leases on one, so the requests that arrive while a batch
/// commits form the next batch. Responses keep the order of the requests. A client that does not read holds one batch
/// of responses.
/// </summary>
internal sealed class RenewalStream(EtcdNode node, MessageWriter<V3.LeaseKeepAliveResponse> responses, GrpcCall call)
{
    /// <summary>Renewals proposed together.</summary>
    public const int BatchMax = 2_048;

    /// <summary>A batch of this size needs no reservation, and a longer one grows in such steps.</summary>
    private const int BatchStep = 16;

    /// <summary>The ids, and the responses until they are sent.</summary>
    private const int BatchStepBytes = BatchStep * 192;

    /// <summary>As many as a cluster can have leases.</summary>
    private const int CreditMax = 1_000_000;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);

    private readonly Queue<long> _batch = new();
    private long _reservedBytes;

    /// <summary>How many different leases the last batch renewed.</summary>
    private int _lastRenewed;

    /// <summary>Useful renewals less wasted ones. It covers the renewals of this stream's leases that end.</summary>
    private long _credit;

    /// <summary>It has renewed a lease, so its misses are not refusals: their delay could end that lease.</summary>
    private bool _hasRenewed;

    public async Task RunAsync(MessageReader<V3.LeaseKeepAliveRequest> requests)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(call.Cancel);
        var next = requests.ReadAsync(stop.Token).AsTask();
        try
        {
            // A malformed request fails the stream after those before it.
            while (await next.ConfigureAwait(false) is { } request)
            {
                _batch.Enqueue(request.ID);
                next = requests.ReadAsync(stop.Token).AsTask();
                if (next.IsCompletedSuccessfully && await next.ConfigureAwait(false) is not null && TryGrowBatch())
                {
                    continue;
                }

                var count = _batch.Count;
                _lastRenewed = await RenewBatchAsync().ConfigureAwait(false);
                _hasRenewed |= _lastRenewed > 0;
                await PaceAsync(wasted: count - _lastRenewed).ConfigureAwait(false);
                await responses.FlushAsync(call.Cancel).ConfigureAwait(false);
                ReleaseBatch();
                if (!_hasRenewed)
                {
                    await call.DelayMissedRenewalsAsync(count).ConfigureAwait(false);
                }
            }
        }
        finally
        {
            ReleaseBatch();
            await stop.CancelAsync().ConfigureAwait(false);
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Only a stream that is itself wasteful waits for the waste of its user.</summary>
    private Task PaceAsync(int wasted)
    {
        _credit = Math.Clamp(_credit + _lastRenewed - wasted, 0, CreditMax);
        var delay = call.CountWastedRenewals(wasted);
        return _credit > 0 ? Task.CompletedTask : Task.Delay(delay, node.Context.Time, call.Cancel);
    }

    /// <summary>Without memory for a longer batch, the stream goes on with short ones.</summary>
    private bool TryGrowBatch()
    {
        if (_batch.Count % BatchStep != 0)
        {
            return true;
        }

        // Pauses must be short, so a wasteful user's batches grow only as far as they are of use.
        if (_batch.Count == BatchMax || (_batch.Count >= 2 * _lastRenewed && call.WastesRenewals)
            || !call.Memory.TryGrowFixed(BatchStepBytes))
        {
            return false;
        }

        _reservedBytes += BatchStepBytes;
        return true;
    }

    private void ReleaseBatch()
    {
        if (_reservedBytes > 0)
        {
            _batch.TrimExcess();
            call.Memory.ShrinkFixed(_reservedBytes);
            _reservedBytes = 0;
        }
    }

    /// <summary>Renewing twice does no harm, so a change of leader or a full queue does not end the stream.</summary>
    /// <returns>How many different leases were renewed.</returns>
    private async Task<int> RenewBatchAsync()
    {
        HashSet<long> renewed = [];
        var time = node.Context.Time;
        var start = time.GetTimestamp();
        while (_batch.Count > 0)
        {
            try
            {
                await ProposeBatchAsync(renewed).ConfigureAwait(false);
            }
            catch (KvorumException e) when (
                e is OverloadedException or ProposalDroppedException or OutcomeUnknownException
                && time.GetElapsedTime(start) < node.Context.Gate.Timeout / 2)
            {
                await Task.Delay(RetryDelay, time, call.Cancel).ConfigureAwait(false);
            }
        }

        return renewed.Count;
    }

    private async Task ProposeBatchAsync(HashSet<long> renewed)
    {
        var renewals = new List<Task<CommandResult>>();
        var proposed = new Dictionary<long, Task<CommandResult>>();
        foreach (var id in _batch)
        {
            // The whole batch arrived before this proposal, so one entry serves every request for a lease.
            renewals.Add(proposed[id] = proposed.GetValueOrDefault(id) ?? call.ProposeAsync(new LeaseRenew(id)));
            if (renewals[^1].IsFaulted || renewals.Count == _batch.Count || !call.TryAddRenewal())
            {
                break;
            }
        }

        await ((Task)Task.WhenAll(renewals)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (renewals.Count > 1)
        {
            call.RemoveRenewals(renewals.Count - 1);
        }

        foreach (var renewal in renewals)
        {
            var result = await renewal.ConfigureAwait(false);
            if (result.Status is CommandStatus.Ok)
            {
                renewed.Add(_batch.Peek());
            }

            responses.Add(new V3.LeaseKeepAliveResponse
            {
                Header = node.Header(result.Revision),
                ID = _batch.Dequeue(),
                TTL = result.Status is CommandStatus.Ok ? result.Count : 0,
            });
        }
    }
}
