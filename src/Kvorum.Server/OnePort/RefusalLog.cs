using Kvorum.Server.Security;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.OnePort;

/// <summary>
/// Logs the requests and connections that Kestrel rejects before any route sees them, as rate-limited warnings. Kestrel
/// itself reports most of them only at debug level.
/// </summary>
internal sealed class RefusalLog(ILogger logger, TimeProvider time)
{
    private const int ReasonCharactersMax = 300;

    private readonly LogThrottle _reasons = new(time);

    /// <summary>
    /// Whether a Kestrel log category must be enabled at debug level, because it reports rejections there. These two
    /// categories log nothing for valid requests.
    /// </summary>
    public static bool NeedsDebug(string category) =>
        category is "Microsoft.AspNetCore.Server.Kestrel.BadRequests" or "Microsoft.AspNetCore.Server.Kestrel.Http2";

    /// <summary>Logs a Kestrel event if it is a rejection, and returns whether it was.</summary>
    public bool TryTake<TState>(EventId id, TState state, Exception? error)
    {
        var reason = id.Name switch
        {
            // Not a rejection: the client disconnected during a streamed request, which is how watches end.
            "ConnectionBadRequest" when error?.Message == "Unexpected end of request content." => null,
            "ConnectionBadRequest" when error?.Message.Split(':') is ["Invalid request header", ..] =>
                // Omit the rest of the message: it quotes the header, which may hold credentials.
                "Invalid request header",
            "Http2StreamResetAbort" when Argument(state, 1) is "INTERNAL_ERROR" or "NO_ERROR" or "CANCEL" => null,

            // Not a rejection: a client's window update can arrive after it has cancelled the same stream.
            "Http2StreamError" when error?.Message.Contains("(STREAM_CLOSED)", StringComparison.Ordinal) is true =>
                null,
            "ConnectionBadRequest" or "Http2ConnectionError" or "Http2StreamError" or "Http2StreamResetAbort"
                or "HPackDecodingError" => error?.Message,
            "RequestBodyMinimumDataRateNotSatisfied" => "it sends its request body too slowly",
            "ResponseMinimumDataRateNotSatisfied" => "it reads its response too slowly",
            "Http2TooManyEnhanceYourCalms" or "Http2FlowControlQueueOperationsExceeded" =>
                "it opens and resets streams too quickly",
            "ConnectionRejected" => "the port has reached its connection limit",
            _ => null,
        };
        if (reason is not null)
        {
            Write(Argument(state, 0)?.Split(' ') is [var address, _] ? address : null, reason);
        }

        return reason is not null;
    }

    public void Write(string? address, string reason)
    {
        var line = string.Concat(reason.Take(ReasonCharactersMax).Select(one => char.IsControl(one) ? '?' : one));

        // Ignore digits, such as stream ids and lengths, when suppressing repeats.
        if (_reasons.IsWorthLogging(string.Concat(line.Where(one => !char.IsAsciiDigit(one)))))
        {
            logger.RequestRefused(address ?? "an unknown address", line.TrimEnd('.'));
        }
    }

    private static string? Argument<TState>(TState state, int index) =>
        (state as IEnumerable<KeyValuePair<string, object?>>)?.ElementAtOrDefault(index).Value?.ToString();
}
