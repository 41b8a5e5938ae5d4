namespace Kvorum.Server;

/// <summary>
/// A connection feature that only the in-memory listener sets, so nothing that a network caller sends can imitate it.
/// </summary>
/// <param name="Closing">Ends its streams, which outlast those of network callers while an application stops.</param>
internal sealed record InProcessCaller(CancellationToken Closing);
