using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Requests;

internal static partial class Log
{
    [LoggerMessage(2770, LogLevel.Warning,
        "Slow request: {Action} \"{Key}\" from {Address} {Outcome} after {TotalMs} ms (receive and authorize "
        + "{ReceiveMs} ms, quorum and store {NodeMs} ms, send {SendMs} ms). On this node meanwhile: log syncs "
        + "{SyncMs} ms, applying {ApplyMs} ms, leader changes {LeaderChanges}. Earlier lines omitted: {Omitted}.")]
    public static partial void SlowRequest(
        this ILogger logger, string action, string key, string address, string outcome, long totalMs,
        long receiveMs, long nodeMs, long sendMs, long syncMs, long applyMs, long leaderChanges, long omitted);
}
