using Kvorum.Node;

namespace Kvorum.Server.Lab;

/// <summary>What a lab needs to stop a node and start it again from its directory.</summary>
internal interface INodeHost
{
    KvorumNode Node { get; }

    Task OpenAsync(CancellationToken cancel);

    Task ListenAsync(CancellationToken cancel);

    Task CloseAsync(TimeSpan transferTimeout);
}
