using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Requests;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>Helpers shared by all etcd services: response headers, and checks for a leader and impairment.</summary>
internal sealed class EtcdNode(ServerContext context)
{
    private readonly CallGuards _guards = new(context);

    public ServerContext Context { get; } = context;

    public IdleConsumers IdleConsumers { get; } = new(context);

    public NodeStatus Status => Context.Status;

    public long Revision => Context.Gate.Revision;

    /// <summary>
    /// Returns the consistency of a read. Started as etcd, a node serves no local read until it has caught up with a
    /// leader once. etcd serves none before it has joined, and etcd-operator takes one as proof of a member's health.
    /// </summary>
    public Consistency ConsistencyOf(bool isSerializable) =>
        isSerializable && (!Context.Options.IsStartedAsEtcd || Status.Phase is StartPhase.Warm)
            ? Consistency.Local
            : Consistency.Linearizable;

    public V3.ResponseHeader Header(long revision)
    {
        var status = Status;
        return new V3.ResponseHeader
        {
            ClusterId = status.ClusterId,
            MemberId = status.Node,
            Revision = revision,
            RaftTerm = status.Term,
        };
    }

    /// <summary>Fails the call at once if it requires a leader and none is known.</summary>
    public void RequireLeaderIfAsked(GrpcCall call)
    {
        if (Status.Leader is null && call.RequiresLeader)
        {
            throw EtcdErrors.NoLeader();
        }
    }

    /// <summary>
    /// If a long-running call has the require-leader header, ends the call once no leader has been known for three
    /// election timeouts. The caller disposes the result.
    /// </summary>
    /// <remarks>
    /// A call that begins during an election also gets three timeouts instead of failing at once. A client that is
    /// failing over from a dead leader would treat an immediate rejection as final.
    /// </remarks>
    public IDisposable? GuardLeaderIfAsked(GrpcCall call) =>
        call.RequiresLeader ? _guards.Add(call, needsLeader: true) : null;

    /// <summary>
    /// Ends a call that waits for changes if this node becomes impaired (for example, by a hung disk), because the call
    /// would then miss changes. The call fails with Unavailable, so that the client resumes on another endpoint.
    /// Clients do not resume after a "no leader" error. The caller disposes the result.
    /// </summary>
    /// <exception cref="NodeImpairedException">The node is already impaired.</exception>
    public IDisposable GuardAgainstImpairment(GrpcCall call, Action? onCompacted = null) =>
        Status is { IsRefusing: true } status
            ? throw new NodeImpairedException(status.Impairment)
            : _guards.Add(call, needsLeader: false, onCompacted);

    /// <summary>
    /// Counts the creation of a watcher against the user's request rate. Over the limit it waits instead of failing,
    /// because clients recreate all their watchers when they reconnect, and treat a rejection as final.
    /// </summary>
    /// <returns>Null once the watcher is admitted; the exceeded quota if the rate limit is zero.</returns>
    public async Task<QuotaExcess?> WaitForWatcherTurnAsync(GrpcCall call)
    {
        call.Memory.Tenant.CountRequest();
        while (true)
        {
            var excess = call.TakeWatcherTurn(out var wait);
            await Task.Delay(wait, Context.Time, call.Cancel).ConfigureAwait(false);
            if (excess is not { Limit: > 0 })
            {
                return excess;
            }
        }
    }

    /// <summary>
    /// If the call has the require-leader header, waits until a leader is known or the call ends. This is needed
    /// because clients take the confirmation of such a watch as proof that the cluster has a leader.
    /// </summary>
    public async Task WaitForLeaderIfAskedAsync(GrpcCall call)
    {
        while (Status.Leader is null && call.RequiresLeader)
        {
            await Task.Delay(Context.Options.HeartbeatInterval, Context.Time, call.Cancel).ConfigureAwait(false);
        }
    }
}
