using Kvorum.Node;
using Kvorum.Server.Features;
using Kvorum.Server.Jobs;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Lab;

/// <summary>
/// Enables fault injection on this node and its links through the <c>/lab</c> routes. Use it only with disposable data.
/// </summary>
internal sealed record LabOptions : ILabFactory
{
    /// <summary>
    /// Whether the <c>/lab</c> routes accept requests from other machines. By default they accept only local requests.
    /// </summary>
    public bool IsOpenToRemote { get; init; }

    /// <summary>
    /// A callback that asks the node's supervising process to do something that the node cannot do itself, such as
    /// killing or restarting a node. The callback receives the request as one line of text (see docs/http-api.md), and
    /// must not block. The default is null, which means that there is no supervisor.
    /// </summary>
    public Action<string>? AskOwner { get; init; }

    public ILab Create(ServerOptions server, Recording recording, JobRunner jobs, ILogger logger, TimeProvider time) =>
        new FaultLab(this, server.Name, recording, jobs, logger, time);
}
