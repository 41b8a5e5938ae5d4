using System.Net;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Requests;

/// <summary>
/// The node's cumulative counters. The difference between two samples shows its work during a request.
/// </summary>
internal readonly record struct NodeWork(long SyncMicroseconds, long ApplyMicroseconds, long LeaderChanges);

/// <summary>A slow request, with the time that it spent in each phase.</summary>
/// <param name="Before">The time spent receiving the request, authorizing it and waiting for memory.</param>
/// <param name="InNode">The time spent waiting for a quorum, and applying or reading.</param>
/// <param name="After">The time spent encoding and sending a large response.</param>
internal sealed record SlowRequest(
    string Action, ReadOnlyMemory<byte> Key, IPAddress? Address, bool Succeeded, TimeSpan Before, TimeSpan InNode,
    TimeSpan After, NodeWork WorkBefore);

/// <summary>Logs one line for each slow read or write, up to a limit per second. Thread-safe.</summary>
internal sealed class SlowRequestLog(RequestGate gate, TimeSpan electionTimeout, ILogger logger, TimeProvider time)
{
    /// <summary>
    /// The rate limit for log lines. It is needed because one stalled disk sync delays every request in flight, which
    /// would produce many nearly identical lines.
    /// </summary>
    public const int LinesPerSecondMax = 5;

    private const int KeyBytesMax = 128;

    private readonly Lock _lock = new();
    private long _secondBeganAt;
    private int _lines;
    private long _omitted;

    /// <summary>
    /// The duration at which a request counts as slow. It is 300 ms, as in etcd. If the election timeout is above 1 s,
    /// which suggests long round trips, the threshold is scaled up in proportion.
    /// </summary>
    public TimeSpan Threshold { get; } = TimeSpan.FromMilliseconds(300) * Math.Max(1, electionTimeout.TotalSeconds);

    public NodeWork Work => new(
        gate.Metrics.Sync.SumMicroseconds, gate.Metrics.Apply.SumMicroseconds,
        Volatile.Read(ref gate.Metrics.LeaderChanges));

    public void Add(SlowRequest request)
    {
        // Do not log failed requests while there is no leader. Every retry would be logged as slow, and the node's
        // periodic self-check has already logged that there is no leader.
        if ((!request.Succeeded && gate.Status.Leader is null) || !TryTakeLine(out var omitted))
        {
            return;
        }

        var now = Work;
        var before = request.WorkBefore;
        var key = Encoding.UTF8.GetString(request.Key.Span[..Math.Min(request.Key.Length, KeyBytesMax)]);
        logger.SlowRequest(
            request.Action, JsonEncodedText.Encode(key).Value, request.Address?.ToString() ?? "a local caller",
            request.Succeeded ? "succeeded" : "failed",
            (long)(request.Before + request.InNode + request.After).TotalMilliseconds,
            (long)request.Before.TotalMilliseconds, (long)request.InNode.TotalMilliseconds,
            (long)request.After.TotalMilliseconds, (now.SyncMicroseconds - before.SyncMicroseconds) / 1_000,
            (now.ApplyMicroseconds - before.ApplyMicroseconds) / 1_000, now.LeaderChanges - before.LeaderChanges,
            omitted);
    }

    private bool TryTakeLine(out long omitted)
    {
        lock (_lock)
        {
            if (_lines == 0 || time.GetElapsedTime(_secondBeganAt) >= TimeSpan.FromSeconds(1))
            {
                _secondBeganAt = time.GetTimestamp();
                _lines = 0;
            }

            _lines++;
            var isTaken = _lines <= LinesPerSecondMax;
            omitted = _omitted;
            _omitted = isTaken ? 0 : _omitted + 1;
            return isTaken;
        }
    }
}
