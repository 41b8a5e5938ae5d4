using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Etcd;

/// <summary>What all of etcd's services need of the node: headers, whether there is a leader.</summary>
internal sealed class EtcdNode(ServerContext context)
{
    private readonly CallGuards _guards = new(context);

    public ServerContext Context { get; } = context;

    public IdleConsumers IdleConsumers { get; } = new(context);

    public NodeStatus Status => Context.Status;

    public long Revision => Context.Gate.Revision;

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

    /// <summary>A caller that asks for a leader does not want to wait for one.</summary>
    public void RequireLeaderIfAsked(GrpcCall call)
    {
        if (Status.Leader is null && call.RequiresLeader)
        {
            throw EtcdErrors.NoLeader();
        }
    }

    /// <summary>
    /// The same for a call that lasts: it ends when no leader has been known for three election timeouts. One that
    /// begins in the middle of an election waits as well: clients come here from the leader that died, and take a
    /// refusal for final. The caller disposes what it gets.
    /// </summary>
    public IDisposable? GuardLeaderIfAsked(GrpcCall call) =>
        call.RequiresLeader ? _guards.Add(call, needsLeader: true) : null;

    /// <summary>
    /// Ends a call that waits for changes while this node is impaired and would not see them. Clients resume on another
    /// endpoint after Unavailable, unless its text is "no leader". The caller disposes what it gets.
    /// </summary>
    /// <exception cref="NodeImpairedException">It is impaired already.</exception>
    public IDisposable GuardAgainstImpairment(GrpcCall call, Action? onCompacted = null) =>
        Status is { IsRefusing: true } status
            ? throw new NodeImpairedException(status.Impairment)
            : _guards.Add(call, needsLeader: false, onCompacted);

    /// <summary>
    /// Counts the creation of a watcher as a request. It waits for its turn, because clients create all their watchers
    /// again when they reconnect, and take a refusal as final.
    /// </summary>
    /// <returns>Null, or the rate of zero that refuses it.</returns>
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
    /// Clients take a confirmed watch as proof of a leader, so it waits for one, or for its guard to end the call.
    /// </summary>
    public async Task WaitForLeaderIfAskedAsync(GrpcCall call)
    {
        while (Status.Leader is null && call.RequiresLeader)
        {
            await Task.Delay(Context.Options.HeartbeatInterval, Context.Time, call.Cancel).ConfigureAwait(false);
        }
    }
}
