using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Etcd;

/// <summary>What all of etcd's services need of the node: headers, time limits, whether there is a leader.</summary>
internal sealed class EtcdNode(ServerContext context)
{
    /// <summary>Election timeouts without a leader, after which a stream that wants one ends.</summary>
    private const int LeaderlessTimeoutsMax = 3;

    public ServerContext Context { get; } = context;

    public IKvorum Kvorum => Context.Kvorum;

    /// <summary>How long a request may wait for a leader or a quorum; a caller's deadline can shorten it.</summary>
    public TimeSpan RequestTimeout { get; } = context.Options.RequestTimeout;

    public V3.ResponseHeader Header(long revision)
    {
        var status = Kvorum.Status;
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
        if (Kvorum.Status.Leader is null && call.Metadata(KvorumMetadata.HasLeader) == "true")
        {
            throw EtcdErrors.NoLeader();
        }
    }

    /// <summary>
    /// The same for a call that lasts: it ends when no leader has been known for three election timeouts. One that
    /// begins in the middle of an election waits as well: clients come here from the leader that died, and take a
    /// refusal for final. The caller disposes what it gets.
    /// </summary>
    public ITimer? GuardLeaderIfAsked(GrpcCall call)
    {
        if (call.Metadata(KvorumMetadata.HasLeader) != "true")
        {
            return null;
        }

        var missed = 0;
        var period = Context.Options.ElectionTimeout;
        return Context.Time.CreateTimer(
            _ =>
            {
                missed = Kvorum.Status.Leader is null ? missed + 1 : 0;
                if (missed >= LeaderlessTimeoutsMax)
                {
                    call.End(EtcdErrors.NoLeader());
                }
            },
            null, period, period);
    }

    public async Task<CommandResult> ProposeAsync(Command command, GrpcCall call)
    {
        await Kvorum.ReserveResponseAsync(call.Memory, command, copies: 1, call.Cancel).ConfigureAwait(false);
        var result = await Kvorum.ProposeAsync(command, call.Remaining(RequestTimeout), call.Cancel)
            .ConfigureAwait(false);
        call.IsApplied = true;
        return result;
    }

    public Task<RangeResult> ReadAsync(RangeQuery query, Consistency consistency, GrpcCall call) =>
        // A local read does not wait, so there is nothing to cancel; a token costs something for each call that asks.
        consistency is Consistency.Local
            ? Kvorum.ReadAsync(call.Memory, query, consistency, RequestTimeout, CancellationToken.None)
            : Kvorum.ReadAsync(call.Memory, query, consistency, call.Remaining(RequestTimeout), call.Cancel);
}
