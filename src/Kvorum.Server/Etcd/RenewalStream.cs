using System.Threading.Channels;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Etcd;

/// <summary>
/// One LeaseKeepAlive stream. etcd's clients renew all their leases on one, so requests are read while a batch commits,
/// and form the next batch. Responses keep the order of the requests. A client that does not read holds only lease ids
/// and one batch of responses.
/// </summary>
/// <param name="slots">Shared by all streams: one for each renewal in flight but the first of a batch.</param>
internal sealed class RenewalStream(
    EtcdNode node, MessageWriter<V3.LeaseKeepAliveResponse> responses, GrpcCall call, SemaphoreSlim slots)
{
    /// <summary>Renewals proposed together, and renewals read ahead.</summary>
    public const int BatchMax = 2_048;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);

    private readonly Channel<long> _requested = Channel.CreateBounded<long>(BatchMax);
    private readonly Queue<long> _batch = new();

    public async Task RunAsync(MessageReader<V3.LeaseKeepAliveRequest> requests)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(call.Cancel);
        var reading = ReadAsync(requests, stop.Token);
        try
        {
            while (await _requested.Reader.WaitToReadAsync(call.Cancel).ConfigureAwait(false))
            {
                while (_batch.Count < BatchMax && _requested.Reader.TryRead(out var id))
                {
                    _batch.Enqueue(id);
                }

                await RenewBatchAsync().ConfigureAwait(false);
                await responses.FlushAsync(call.Cancel).ConfigureAwait(false);
            }

            await reading.ConfigureAwait(false); // A malformed request fails the stream after those before it.
        }
        finally
        {
            await stop.CancelAsync().ConfigureAwait(false);
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task ReadAsync(MessageReader<V3.LeaseKeepAliveRequest> requests, CancellationToken cancel)
    {
        try
        {
            while (await requests.ReadAsync(cancel).ConfigureAwait(false) is { } request)
            {
                await _requested.Writer.WriteAsync(request.ID, cancel).ConfigureAwait(false);
            }
        }
        finally
        {
            _requested.Writer.Complete();
        }
    }

    /// <summary>Renewing twice does no harm, so a change of leader or a full queue does not end the stream.</summary>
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
                e is OverloadedException or ProposalDroppedException or OutcomeUnknownException
                && time.GetElapsedTime(start) < node.Context.Gate.Timeout / 2)
            {
                await Task.Delay(RetryDelay, time, call.Cancel).ConfigureAwait(false);
            }
        }
    }

    private async Task ProposeBatchAsync()
    {
        var renewals = new List<Task<CommandResult>>();
        foreach (var id in _batch)
        {
            renewals.Add(call.ProposeAsync(new LeaseRenew(id)));
            if (renewals[^1].IsFaulted || renewals.Count == _batch.Count || !slots.Wait(0))
            {
                break;
            }
        }

        await ((Task)Task.WhenAll(renewals)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (renewals.Count > 1)
        {
            slots.Release(renewals.Count - 1);
        }

        foreach (var renewal in renewals)
        {
            var result = await renewal.ConfigureAwait(false);
            responses.Add(new V3.LeaseKeepAliveResponse
            {
                Header = node.Header(result.Revision),
                ID = _batch.Dequeue(),
                TTL = result.Status is CommandStatus.Ok ? result.Count : 0,
            });
        }
    }
}
