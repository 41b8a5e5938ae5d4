using Kvorum.Node;
using Kvorum.Server.Jobs;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Features;

/// <summary>
/// The fault-injection lab. Unlike other features, it exists before the node, because it replaces the node's disk,
/// clock and transport, and it may stop and reopen the node.
/// </summary>
internal interface ILab : IFeature, IDisposable
{
    NodeLab Disk { get; }

    TimeProvider Clock { get; }

    /// <summary>Fails if the node stops because of a real error, as opposed to an injected one.</summary>
    Task Stopped { get; }

    /// <summary>Wraps the node's transport in one that injects faults.</summary>
    ITransport Wrap(ITransport transport);

    /// <summary>Takes control of the node, which is open, and starts exchanging faults with the other nodes.</summary>
    void Begin(ServerContext context, INodeHost host);

    /// <summary>Returns control of the node to the server, which is shutting down.</summary>
    /// <returns>Whether the node is running, so that the caller must close it.</returns>
    Task<bool> LeaveAsync();
}

/// <summary>The lab's settings, from which a server creates it.</summary>
internal interface ILabFactory : IFeatureOptions
{
    bool IFeatureOptions.InjectsFaults => true;

    ILab Create(ServerOptions server, Recording recording, JobRunner jobs, ILogger logger, TimeProvider time);
}
