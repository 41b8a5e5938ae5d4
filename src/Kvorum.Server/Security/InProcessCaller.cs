namespace Kvorum.Server;

/// <summary>
/// A connection feature that only the in-memory listener sets, so nothing that a network caller sends can imitate it.
/// </summary>
/// <param name="Closing">Ends in-process streams, which stay open longer than network streams during shutdown.</param>
internal sealed record InProcessCaller(CancellationToken Closing);
