using Kvorum.Node;

namespace Kvorum.Server.Features;

/// <summary>
/// The operations with which the fault-injection lab stops a node and reopens it from its data directory.
/// </summary>
internal interface INodeHost
{
    KvorumNode Node { get; }

    Task OpenAsync(CancellationToken cancel);

    Task ListenAsync(CancellationToken cancel);

    Task CloseAsync(TimeSpan transferTimeout);
}
