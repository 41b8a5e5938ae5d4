using Kvorum.Client;
using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Simulator;

/// <summary>The result of one attempt at one node.</summary>
/// <param name="Outcome">The outcome as classified for failover.</param>
/// <param name="Command">A command's result, if any.</param>
/// <param name="Range">A query's result, if any.</param>
/// <param name="Lease">The queried lease; null if none was queried or found.</param>
internal readonly record struct SimResponse(
    AttemptOutcome Outcome, CommandResult? Command, RangeResult? Range, LeaseView? Lease = null);

/// <summary>A client request that a simulated process is handling. It stands in for the server's API layer.</summary>
internal sealed class SimRequest(SimProcess process, Action<SimResponse> response)
{
    private Task<CommandResult>? _command;
    private Task<RangeResult>? _range;
    private Task<LeaseView?>? _lease;
    private long _leaseWanted;

    /// <summary>Passes the request to the node, and responds immediately if it completes synchronously.</summary>
    /// <param name="lease">
    /// The id of the lease to look up, or 0 for none. For a lease lookup, <c>query</c> is run first only to make the
    /// node catch up, and its result is discarded.
    /// </param>
    public void Begin(Command? command, RangeQuery? query, long lease, bool isLocal, TimeSpan limit)
    {
        _leaseWanted = lease;
        if ((Put.HasTtl(command) && process.Kvorum.Status.ClusterVersion < ClusterVersion.Unattended)
            || (isLocal && command is null && process.Kvorum.StartState.Data is LocalData.Outdated))
        {
            // Refuse the requests that the node would delay. A put with a TTL waits until the cluster version is
            // raised, and a local read waits until a restarted node has caught up with its earlier state. Both waits
            // use real threads, which the simulator cannot control.
            response(new SimResponse(AttemptOutcome.NoEffect, null, null));
            return;
        }

        try
        {
            if (command is not null)
            {
                _command = process.Kvorum.ProposeAsync(command, limit, CancellationToken.None);
            }
            else if (query is not null)
            {
                var consistency = isLocal ? Consistency.Local : Consistency.Linearizable;
                _range = process.Kvorum.ReadAsync(query, consistency, limit, CancellationToken.None);
            }
        }
        catch (KvorumException e)
        {
            response(Refused(e));
            return;
        }

        if (!TryRespond())
        {
            process.Add(this);
        }
    }

    /// <summary>Reports an unknown outcome to the client, because the process has ended.</summary>
    public void Broken() => response(new SimResponse(AttemptOutcome.Unknown, null, null));

    /// <summary>
    /// Sends the response to the client if the node has produced it, and returns whether the request is finished.
    /// </summary>
    public bool TryRespond()
    {
        var task = (Task?)_lease ?? (Task?)_command ?? _range;
        if (task is not { IsCompleted: true })
        {
            return false;
        }

        if (task.IsCompletedSuccessfully)
        {
            if (_leaseWanted != 0 && _lease is null)
            {
                // The read has completed, so the node has caught up; now look up the lease. The node's own lease query
                // also reads first and then looks up the lease, but it cannot be used here because it would continue on
                // another thread.
                _lease = process.Kvorum.AskApplierAsync(
                    machine => machine.FindLease(_leaseWanted, withKeys: true), CancellationToken.None);
                return TryRespond();
            }

            // The task has completed, so GetResult does not block.
            response(new SimResponse(
                AttemptOutcome.Answered,
                _command is { } command ? command.GetAwaiter().GetResult() : null,
                _range is { } range && _lease is null ? range.GetAwaiter().GetResult() : null,
                _lease is { } lease ? lease.GetAwaiter().GetResult() : null));
        }
        else if (task.Exception?.InnerException is KvorumException expected)
        {
            response(Refused(expected));
        }
        else
        {
            process.Node.Unexpected(task.Exception);
        }

        return true;
    }

    private static SimResponse Refused(KvorumException e) =>
        new(e.IsSafeToRetry ? AttemptOutcome.NoEffect : AttemptOutcome.Unknown, null, null);
}
