using Kvorum.Node;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// One item in the queue of a watch stream's write loop: a client's request, a watcher that has events to send (queued
/// at most once), an idle consumer that must read its queue again, or a signal. Queuing one allocates nothing.
/// </summary>
internal union WatchWork(V3.WatchRequest, Watcher, IdleConsumer, AccessChanged, ProgressDue);

/// <summary>The signal that the caller's permissions must be checked again.</summary>
internal sealed class AccessChanged
{
    public static readonly AccessChanged Signal = new();
}

/// <summary>The signal that a progress notification, or the response to a progress request, may be due.</summary>
internal sealed class ProgressDue
{
    public static readonly ProgressDue Signal = new();
}
