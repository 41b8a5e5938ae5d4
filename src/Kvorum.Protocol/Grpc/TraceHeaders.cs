namespace Kvorum.Protocol.Grpc;

/// <summary>The headers of W3C Trace Context.</summary>
public static class TraceHeaders
{
    public const string Parent = "traceparent";

    public const string State = "tracestate";

    /// <summary>As much as the specification asks a system to pass on.</summary>
    private const int StateLengthMax = 512;

    /// <summary>Null for a state that is empty, too long, or not fit for a header.</summary>
    public static string? StateOrNull(string? state) =>
        state is { Length: > 0 and <= StateLengthMax } && !state.AsSpan().ContainsAnyExceptInRange(' ', '~')
            ? state
            : null;
}
