using System.Diagnostics;
using System.Text;
using Google.Protobuf;
using Kvorum.Harness.Bench.Http2;
using Kvorum.Protocol.Etcd;

namespace Kvorum.Harness.Bench;

/// <summary>
/// Runs one writer and many watchers on a key. Each put starts when all watchers have received the previous one.
/// </summary>
internal sealed class WatchLoad(
    IReadOnlyList<Uri> endpoints, string? token, int connections, int watchers, ReadOnlyMemory<byte> key, byte[] value,
    LoadControl stage)
{
    private const int StampBytes = 16;

    private static readonly TimeSpan DeliveryTimeout = TimeSpan.FromSeconds(10);

    /// <summary>How often the waiting writer checks whether the measurement is over.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly Tally[] _tallies = [.. Enumerable.Range(0, connections + 1).Select(_ => new Tally())];
    private readonly object _allReceived = new();

    /// <summary>
    /// The number of watchers that have not yet received the last put. Before the first put, it counts those whose
    /// watch the server has not yet confirmed.
    /// </summary>
    private int _pending;

    /// <summary>The unique prefix of the current put's value.</summary>
    private volatile byte[] _stamp = [];
    private long _began;

    private bool IsOver => stage.IsOver;

    public (Task Ended, IReadOnlyList<Tally> Tallies) Start()
    {
        _pending = watchers;
        Task[] threads =
        [
            StartThread(Write, _tallies[^1]),
            .. Enumerable.Range(0, connections).Select(i => StartThread(() => Watch(i), _tallies[i])),
        ];
        return (Task.WhenAll(threads), _tallies);
    }

    private static Task StartThread(Action action, Tally tally) => Task.Factory.StartNew(
        () =>
        {
            try
            {
                action();
            }
            catch (Exception e) when (EtcdTarget.IsLoss(e))
            {
                tally.RecordFailure($"connection lost: {e.Message}");
            }
        },
        CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private void Watch(int connection)
    {
        using var link = new WatcherLink(
            endpoints[connection % endpoints.Count], token, this, _tallies[connection]);
        var count = ((watchers - connection - 1) / connections) + 1;
        link.Run(count, key);
    }

    private void Write()
    {
        var request = new PutRequest { Key = ByteString.CopyFrom(key.Span) };
        using var link = new SingleLink(endpoints[0], token);
        var path = new GrpcPath("/etcdserverpb.KV/Put");
        for (var number = 0; !stage.IsOver; number++)
        {
            var pending = WaitForAll();
            if (pending > 0)
            {
                _tallies[^1].RecordFailure($"event not received within {DeliveryTimeout.TotalSeconds} s", pending);
            }

            Volatile.Write(ref _pending, watchers);
            var stamp = Encoding.ASCII.GetBytes($"event-{number:D10}");
            request.Value = ByteString.CopyFrom([.. stamp, .. value.AsSpan(Math.Min(StampBytes, value.Length))]);
            Volatile.Write(ref _began, Stopwatch.GetTimestamp());
            _stamp = stamp;
            if (link.Call(path, request, out _) is { } failure)
            {
                _tallies[^1].RecordFailure(failure);
            }
        }

        // Write once more to wake the watchers, which check whether the measurement is over only after receiving data.
        _ = link.Call(path, request, out _);
    }

    private void OnReceived(Tally tally, bool isEvent)
    {
        if (isEvent && stage.IsMeasuring)
        {
            tally.Record(Stopwatch.GetElapsedTime(Volatile.Read(ref _began)));
        }

        if (Interlocked.Decrement(ref _pending) == 0)
        {
            lock (_allReceived)
            {
                Monitor.Pulse(_allReceived);
            }
        }
    }

    /// <returns>
    /// The number of watchers that did not receive the last put in time. Always 0 once the measurement is over, because
    /// some watchers have then stopped listening.
    /// </returns>
    private int WaitForAll()
    {
        var began = Stopwatch.GetTimestamp();
        lock (_allReceived)
        {
            while (Volatile.Read(ref _pending) > 0 && !stage.IsOver
                && Stopwatch.GetElapsedTime(began) < DeliveryTimeout)
            {
                Monitor.Wait(_allReceived, PollInterval);
            }
        }

        return stage.IsOver ? 0 : Volatile.Read(ref _pending);
    }

    /// <summary>A gRPC connection that carries the watch streams of several watchers.</summary>
    private sealed class WatcherLink(Uri endpoint, string? token, WatchLoad load, Tally tally)
        : GrpcLink(endpoint, token)
    {
        public void Run(int count, ReadOnlyMemory<byte> key)
        {
            var path = new GrpcPath("/etcdserverpb.Watch/Watch");
            var create = new WatchCreateRequest { Key = ByteString.CopyFrom(key.Span) };
            var request = SingleLink.Encode(new WatchRequest { CreateRequest = create });
            for (var i = 0; i < count; i++)
            {
                Begin(new GrpcStream(), path, request, isLast: false);
            }

            while (!load.IsOver)
            {
                Exchange();
            }
        }

        protected override void OnMessage(GrpcStream stream, ReadOnlySpan<byte> message)
        {
            // The first message on a stream confirms that the watch was created. The later ones are events.
            var isEvent = stream.Messages > 1;
            if (!isEvent || message.IndexOf(load._stamp) >= 0)
            {
                load.OnReceived(tally, isEvent);
            }
        }

        protected override void OnEnd(GrpcStream stream, string? reset) =>
            tally.RecordFailure($"a watch ended: {reset ?? stream.Failure ?? "no reason given"}");
    }
}
