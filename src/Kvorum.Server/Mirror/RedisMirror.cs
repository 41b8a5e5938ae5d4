using System.Net.Sockets;
using System.Security.Cryptography;
using Kvorum.Node;
using Kvorum.Protocol.Resp;
using Kvorum.Protocol.Sockets;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Mirror;

/// <summary>
/// Keeps a Redis server equal to what this node has applied, for as long as the node runs. Whatever happens to that
/// server, the node only notes it, and tries again.
/// </summary>
internal sealed class RedisMirror(
    MirrorTarget target, IKvorum kvorum, TimeSpan compareInterval, Func<CancellationToken> nodeStreamsEnd,
    string dataPath, ILogger logger, TimeProvider time)
{
    private readonly byte[] _token = RandomNumberGenerator.GetItems("0123456789abcdef"u8, 16);
    private readonly RepeatedReason _reasons = new(time);
    private readonly LeasedKeys _leased = new(kvorum, time);
    private readonly StoreSize _size = new(kvorum, time);
    private readonly MirrorClaim _claim = new(dataPath, target, logger);
    private TimeSpan _pause = MirrorLimits.PauseMin;
    private bool _mustFill;

    public MirrorBoard Board { get; } = new(target.ToString());

    /// <summary>The mirror that the options ask for; null when they do not.</summary>
    public static RedisMirror? Of(ServerContext context, ILoggerFactory loggers) => context.Options.Mirror is { } url
        ? new RedisMirror(
            MirrorTarget.Parse(url), context.Gate.ForServer(), context.Options.MirrorCompareInterval,
            () => context.Lifetime.NodeStreamsEnd, context.Options.DataPath, loggers.CreateLogger<RedisMirror>(),
            context.Time)
        : null;

    /// <summary>Comes back when asked to stop; what stands in Redis stays there.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        try
        {
            // It is never told anything. While somebody watches, the node keeps its recent events: after a short pause
            // the mirror goes on with them, and need not read the store's history.
            using var keeper = kvorum.Watch(new WatchOptions(new byte[1], default, long.MaxValue), static _ => { });
            while (true)
            {
                await RunOnceAsync(stop).ConfigureAwait(false);
                await Task.Delay(_pause, time, stop).ConfigureAwait(false);
            }
        }
#pragma warning disable CA1031 // The server stops: whatever that broke must not keep it from its own end.
        catch (Exception) when (stop.IsCancellationRequested)
#pragma warning restore CA1031
        {
        }
    }

    private async Task RunOnceAsync(CancellationToken stop)
    {
        var (before, began, mustFill) = (Board.Current, time.GetTimestamp(), _mustFill);
        try
        {
            using var end = CancellationTokenSource.CreateLinkedTokenSource(stop, nodeStreamsEnd());
            using var connection = await RedisConnection.ConnectAsync(target, end.Token).ConfigureAwait(false);
            var session = new MirrorSession(
                target, kvorum, Board, _token, _claim, _leased, compareInterval, logger, time, connection);
            var size = before.State is MirrorState.Full ? _size : null;
            await session.RunAsync(mustFill, size, end.Token).ConfigureAwait(false);
        }
#pragma warning disable CA1031 // A mirror never harms its node, whatever comes out of it: it is told, and begins again.
        catch (Exception error) when (!stop.IsCancellationRequested)
#pragma warning restore CA1031
        {
            var hasFilled = Board.Current.Resynchronisations > before.Resynchronisations;
            _mustFill = mustFill && !hasFilled;
            var hadWorked = hasFilled || Board.Current.Revision > before.Revision
                || time.GetElapsedTime(began) > MirrorLimits.PauseMax;
            _pause = hadWorked ? MirrorLimits.PauseMin
                : TimeSpan.FromTicks(Math.Min(_pause.Ticks * 2, MirrorLimits.PauseMax.Ticks));
            Fail(error);
        }
    }

    private void Fail(Exception error)
    {
        var known = error as MirrorException ?? Known(error);
        _mustFill |= known?.LostPlace == true;
        var reason = TypedText.Excerpt(
            known?.Message ?? $"{error.GetType().Name}: {error.Message}", MirrorLimits.ProblemLengthMax);
        var state = known?.State ?? MirrorState.Refused;
        Board.Update(status => status with
        {
            State = state,
            Problem = reason,
            Failures = status.Failures + 1,
        });
        if (!_reasons.IsWorthLogging(reason))
        {
            return;
        }

        if (known is null)
        {
            logger.MirrorFailed(error, target.ToString());
        }
        else if (known.IsBeginning)
        {
            logger.MirrorBegins(target.ToString(), reason);
        }
        else
        {
            logger.MirrorWaits(target.ToString(), reason);
        }
    }

    /// <summary>What a failure means for whoever runs the Redis server; null for one that nobody expected.</summary>
    private static MirrorException? Known(Exception error) => error switch
    {
        RespException => new MirrorException(MirrorState.Refused, $"not a Redis server. {error.Message}"),
        SocketException { SocketErrorCode: SocketError.TryAgain } =>
            new MirrorException(MirrorState.Unreachable, $"Redis cannot be reached: {SocketText.Of(error)}"),
        SocketException socket => new MirrorException(
            MirrorState.Unreachable, $"Redis cannot be reached: {socket.SocketErrorCode}"),
        TimeoutException or IOException => new MirrorException(MirrorState.Unreachable, error.Message),
        KvorumException or OperationCanceledException => new MirrorException(
            MirrorState.NodeAway, $"this node cannot be read: {error.Message}"),
        _ => null,
    };
}
