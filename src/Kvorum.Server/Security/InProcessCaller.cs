namespace Kvorum.Server.Security;

/// <summary>
/// A connection feature that identifies a caller in this process. Only the in-memory listener sets it, so a network
/// caller cannot forge it.
/// </summary>
/// <param name="Closing">
/// Cancelled to end the streams of in-process callers. During shutdown, they stay open longer than the streams of
/// network callers.
/// </param>
internal sealed record InProcessCaller(CancellationToken Closing);
