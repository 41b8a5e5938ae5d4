using System.Net.Sockets;
using System.Security.Cryptography;
using Kvorum.Node;
using Kvorum.Protocol.Resp;
using Kvorum.Protocol.Sockets;
using Kvorum.Server.Input;
using Kvorum.Server.Requests;
using Kvorum.Server.Security;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Mirror;

/// <summary>
/// Keeps a Redis server in sync with this node's applied state. Redis failures never affect the node: they are reported
/// and retried.
/// </summary>
/// <param name="needsLogin">See <see cref="MirrorExposure"/>.</param>
internal sealed class RedisMirror(
    MirrorTarget target, IServerKvorum kvorum, TimeSpan compareInterval, Func<CancellationToken> nodeStreamsEnd,
    Func<bool?> needsLogin, string dataPath, ILogger logger, TimeProvider time)
{
    private readonly byte[] _token = RandomNumberGenerator.GetItems("0123456789abcdef"u8, 16);
    private readonly LogThrottle _reasons = new(time);
    private readonly LeasedKeys _leased = new(kvorum, time);
    private readonly StoreSize _size = new(kvorum, time);
    private readonly MirrorClaim _claim = new(dataPath, target, logger);
    private TimeSpan _pause = MirrorLimits.PauseMin;
    private bool _mustFill;

    public MirrorStatusPublisher Publisher { get; } = new(target.ToString());

    public static RedisMirror Of(
        ServerContext context, MirrorTarget target, TimeSpan compareInterval, ILoggerFactory loggers) => new(
        target, context.Gate.ForServer(), compareInterval, () => context.Lifetime.NodeStreamsEnd,
        () => NeedsLogin(context.Gate), context.Options.DataPath,
        loggers.CreateLogger(LogCategory.Mirror), context.Time);

    /// <summary>Runs until it is stopped, and leaves the data in Redis.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        try
        {
            // This watcher never receives events. It exists only to make the node keep recent events in memory, so that
            // after a short outage the mirror can resume from them instead of reading the store's history.
            using var keeper = kvorum.Watch(new WatchOptions(new byte[1], default, long.MaxValue), static _ => { });
            while (true)
            {
                await RunOnceAsync(stop).ConfigureAwait(false);
                await Task.Delay(_pause, time, stop).ConfigureAwait(false);
            }
        }
#pragma warning disable CA1031 // Errors during shutdown must not keep the server from stopping.
        catch (Exception) when (stop.IsCancellationRequested)
#pragma warning restore CA1031
        {
        }
    }

    private static bool? NeedsLogin(RequestGate gate) =>
        gate.AwaitsAuth ? true : gate.IsAuthKnown ? gate.Auth.IsEnabled : null;

    private async Task RunOnceAsync(CancellationToken stop)
    {
        var before = Publisher.Current;
        var began = time.GetTimestamp();
        var mustFill = _mustFill;
        try
        {
            using var end = CancellationTokenSource.CreateLinkedTokenSource(stop, nodeStreamsEnd());
            using var connection = await RedisConnection.ConnectAsync(target, end.Token).ConfigureAwait(false);
            var session = new MirrorSession(
                target, kvorum, Publisher, _token, _claim, _leased, compareInterval, logger, time, connection,
                new MirrorExposure(target, needsLogin, time));
            var size = before.State is MirrorState.Full ? _size : null;
            await session.RunAsync(mustFill, size, end.Token).ConfigureAwait(false);
        }
#pragma warning disable CA1031 // No mirror error may harm the node, so report it and retry.
        catch (Exception error) when (!stop.IsCancellationRequested)
#pragma warning restore CA1031
        {
            var hasFilled = Publisher.Current.Resynchronisations > before.Resynchronisations;
            _mustFill = mustFill && !hasFilled;
            var hadWorked = hasFilled || Publisher.Current.Revision > before.Revision
                || time.GetElapsedTime(began) > MirrorLimits.PauseMax;
            _pause = hadWorked ? MirrorLimits.PauseMin
                : TimeSpan.FromTicks(Math.Min(_pause.Ticks * 2, MirrorLimits.PauseMax.Ticks));
            Fail(error);
        }
    }

    private void Fail(Exception error)
    {
        var known = error as MirrorException ?? Known(error);
        _mustFill |= known?.NeedsResync == true;
        var reason = UserInputText.Excerpt(
            known?.Message ?? $"{error.GetType().Name}: {error.Message}", MirrorLimits.ProblemLengthMax);
        var state = known?.State ?? MirrorState.Refused;
        Publisher.Update(status => status with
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
        else if (known.IsRestart)
        {
            logger.MirrorBegins(target.ToString(), reason);
        }
        else
        {
            logger.MirrorWaits(target.ToString(), reason);
        }
    }

    /// <summary>Translates an expected failure into an error for the operator; null for an unexpected one.</summary>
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
