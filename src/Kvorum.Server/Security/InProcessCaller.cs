namespace Kvorum.Server;

/// <summary>
/// A connection feature that identifies a caller in this process. Only the in-memory listener sets it, so a network
/// caller cannot forge it.
/// </summary>
/// <param name="Closing">Ends in-process streams, which stay open longer than network streams during shutdown.</param>
internal sealed record InProcessCaller(CancellationToken Closing);
