namespace Kvorum.Protocol.Grpc;

/// <summary>The headers of W3C Trace Context.</summary>
public static class TraceHeaders
{
    public const string Parent = "traceparent";

    public const string State = "tracestate";

    /// <summary>
    /// The longest tracestate that is propagated. The W3C specification asks systems to support at least this length.
    /// </summary>
    private const int StateLengthMax = 512;

    /// <summary>Returns the tracestate, or null if it is empty, too long or not printable ASCII.</summary>
    public static string? StateOrNull(string? state) =>
        state is { Length: > 0 and <= StateLengthMax } && !state.AsSpan().ContainsAnyExceptInRange(' ', '~')
            ? state
            : null;
}
