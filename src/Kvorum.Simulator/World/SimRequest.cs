using Kvorum.Client;
using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Simulator;

/// <summary>What came back from one attempt at one node.</summary>
/// <param name="Outcome">As failover sees it.</param>
/// <param name="Command">Set when a command was answered.</param>
/// <param name="Range">Set when a query was answered.</param>
/// <param name="Lease">What there is of the lease that was asked for; null for nothing.</param>
internal readonly record struct SimAnswer(
    AttemptOutcome Outcome, CommandResult? Command, RangeResult? Range, LeaseView? Lease = null);

/// <summary>A request under way between a client and a process, as a front end would hold it.</summary>
internal sealed class SimRequest(SimProcess process, Action<SimAnswer> answer)
{
    private Task<CommandResult>? _command;
    private Task<RangeResult>? _range;
    private Task<LeaseView?>? _lease;
    private long _leaseWanted;

    /// <summary>Calls the node; an answer that is there at once goes out at once.</summary>
    /// <param name="lease">Not 0: the query only confirms that the node is up to date; then this is asked for.</param>
    public void Begin(Command? command, RangeQuery? query, long lease, bool isLocal, TimeSpan limit)
    {
        _leaseWanted = lease;
        if ((Put.HasTtl(command) && process.Kvorum.Status.ClusterVersion < ClusterVersion.Unattended)
            || (isLocal && command is null && process.Kvorum.IsOutdated))
        {
            // The node would wait on other threads: for the version, or for the state that it had before a restart.
            answer(new SimAnswer(AttemptOutcome.NoEffect, null, null));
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
            answer(Refused(e));
            return;
        }

        if (!TryAnswer())
        {
            process.Add(this);
        }
    }

    /// <summary>The connection to the client breaks with the process.</summary>
    public void Broken() => answer(new SimAnswer(AttemptOutcome.Unknown, null, null));

    /// <summary>Whether the node has answered; the answer then goes to the client.</summary>
    public bool TryAnswer()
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
                // What the node's own method does, but for the threads on which that goes on.
                _lease = process.Kvorum.AskApplierAsync(
                    machine => machine.FindLease(_leaseWanted, withKeys: true), CancellationToken.None);
                return TryAnswer();
            }

            // Completed: reading the result neither waits nor runs anything.
            answer(new SimAnswer(
                AttemptOutcome.Answered,
                _command is { } command ? command.GetAwaiter().GetResult() : null,
                _range is { } range && _lease is null ? range.GetAwaiter().GetResult() : null,
                _lease is { } lease ? lease.GetAwaiter().GetResult() : null));
        }
        else if (task.Exception?.InnerException is KvorumException expected)
        {
            answer(Refused(expected));
        }
        else
        {
            process.Node.Unexpected(task.Exception);
        }

        return true;
    }

    private static SimAnswer Refused(KvorumException e) =>
        new(e.IsSafeToRetry ? AttemptOutcome.NoEffect : AttemptOutcome.Unknown, null, null);
}
