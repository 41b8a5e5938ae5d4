using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Load;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// One LeaseKeepAlive stream. etcd's clients renew all their leases on a single stream, so renewals are batched: the
/// requests that arrive while one batch commits form the next. Responses keep the order of the requests. If the client
/// stops reading, at most one batch of responses is buffered.
/// </summary>
internal sealed class RenewalStream(EtcdNode node, MessageWriter<V3.LeaseKeepAliveResponse> responses, GrpcCall call)
{
    /// <summary>The maximum number of renewals proposed together.</summary>
    public const int BatchMax = 2_048;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);

    private readonly Queue<long> _batch = new();
    private readonly Tenant _tenant = call.Memory.Tenant;
    private long _reservedBytes;

    public async Task RunAsync(MessageReader<V3.LeaseKeepAliveRequest> requests)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(call.Cancel);
        var next = requests.ReadAsync(stop.Token).AsTask();
        try
        {
            // If a request is malformed, the responses to all earlier requests are sent before the stream fails.
            while (await next.ConfigureAwait(false) is { } request)
            {
                _batch.Enqueue(request.ID);
                next = requests.ReadAsync(stop.Token).AsTask();
                if (next.IsCompletedSuccessfully && await next.ConfigureAwait(false) is not null && TryGrowBatch())
                {
                    continue;
                }

                await RenewBatchAsync().ConfigureAwait(false);
                await responses.FlushAsync(call.Cancel).ConfigureAwait(false);
                ReleaseBatch();
            }
        }
        finally
        {
            ReleaseBatch();
            await stop.CancelAsync().ConfigureAwait(false);
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Reserves memory to add one more renewal to the batch; returns false if the batch is full or no memory is
    /// available. The first renewal of a batch needs no reservation, because the memory reserved for the stream covers
    /// it. So even when memory is short, leases are still renewed one at a time.
    /// </summary>
    private bool TryGrowBatch()
    {
        var isReserved = _batch.Count < BatchMax
            && call.Memory.Budget.TryReserve(MemoryUse.Small, MemoryCosts.RenewalBytes, _tenant);
        _reservedBytes += isReserved ? MemoryCosts.RenewalBytes : 0;
        return isReserved;
    }

    private void ReleaseBatch()
    {
        if (_reservedBytes > 0)
        {
            _batch.TrimExcess();
            call.Memory.Budget.Release(MemoryUse.Small, _reservedBytes, _tenant);
            _reservedBytes = 0;
        }
    }

    /// <summary>
    /// Proposes the batch, and retries after a leader change or a full queue, because renewing twice is harmless.
    /// </summary>
    private async Task RenewBatchAsync()
    {
        var time = node.Context.Time;
        var start = time.GetTimestamp();
        while (_batch.Count > 0)
        {
            try
            {
                await ProposeBatchAsync().ConfigureAwait(false);
            }
            catch (KvorumException e) when (
                e is OverloadedException or ProposalDroppedException or OutcomeUnknownException or NoLeaderException
                && time.GetElapsedTime(start) < node.Context.Gate.Timeout / 2)
            {
                await Task.Delay(RetryDelay, time, call.Cancel).ConfigureAwait(false);
            }
        }
    }

    private async Task ProposeBatchAsync()
    {
        var renewals = new List<Task<CommandResult>>();
        var proposed = new Dictionary<long, Task<CommandResult>>();
        foreach (var id in _batch)
        {
            // If the batch has several requests for the same lease, propose only one renewal. They all arrived before
            // this proposal, so one log entry satisfies them all.
            var proposal = proposed.GetValueOrDefault(id) ?? call.ProposeAsync(new LeaseRenew(id));
            proposed[id] = proposal;
            renewals.Add(proposal);
            if (renewals[^1].IsFaulted)
            {
                break;
            }
        }

        await ((Task)Task.WhenAll(renewals)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (var renewal in renewals)
        {
            var result = await renewal.ConfigureAwait(false);

            // Clients interpret a TTL of 0 as "lease expired", so respond with that TTL only if the lease was not
            // found. Throw for any other failure.
            EtcdErrors.Check(result.Status is CommandStatus.LeaseNotFound ? CommandStatus.Ok : result.Status);
            responses.Add(new V3.LeaseKeepAliveResponse
            {
                Header = node.Header(result.Revision),
                ID = _batch.Dequeue(),
                TTL = result.Status is CommandStatus.Ok ? result.Count : 0,
            });
        }
    }
}
