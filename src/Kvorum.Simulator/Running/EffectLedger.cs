using System.Globalization;
using System.Text;
using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Matches each client operation to the log entry that applied it, using the operation's session id and sequence
/// number, or the unique value that it wrote. At the end of a run, this determines the outcomes that clients never
/// learned, and reveals responses that contradict the log (invariant R10).
/// </summary>
internal sealed class EffectLedger : WorldObserver
{
    private readonly Dictionary<SessionStamp, int> _byStamp = [];
    private readonly Dictionary<string, int> _byValue = [];
    private readonly List<CommandResult?> _effects = [];
    private LogIndex _highest;
    private long _trimmed;

    /// <summary>
    /// Registers an operation that a client is sending, so that its log entry can be recognized later. The operation is
    /// identified by its session id and sequence number or, if it has none, by the values that it writes.
    /// </summary>
    public void Sent(int number, IReadOnlyList<Step> steps, SessionStamp? stamp)
    {
        if (stamp is { } known)
        {
            _byStamp[known] = number;
            return;
        }

        foreach (var step in steps)
        {
            if (step is { Kind: StepKind.Write or StepKind.Append, Argument: { } value })
            {
                _byValue[value] = number;
            }
        }
    }

    public override void Applied(
        int node, ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash)
    {
        for (var i = 0; i < entries.Length; i++)
        {
            if (entries[i].Index > _highest)
            {
                _highest = entries[i].Index;
                if (entries[i].Kind is EntryKind.Command && results[i].Status is CommandStatus.Ok)
                {
                    RecordEffect(entries[i], results[i]);
                }
            }
        }
    }

    /// <summary>
    /// Returns a copy of the history in which each operation with an unknown outcome has the outcome shown by the Raft
    /// log. Call it only after the simulation has ended.
    /// </summary>
    public IReadOnlyList<Operation> Settle(IReadOnlyList<Operation> history)
    {
        var settled = new Operation[history.Count];
        for (var i = 0; i < settled.Length; i++)
        {
            settled[i] = Settle(history[i]);
        }

        return settled;
    }

    private Operation Settle(Operation operation)
    {
        var effect = operation.Number < _effects.Count ? _effects[operation.Number] : null;
        if (operation.Outcome is OperationOutcome.Unknown)
        {
            if (effect is not { } found)
            {
                return operation with { Outcome = OperationOutcome.NoEffect, Returned = Now };
            }

            var steps = ClientCommands.Seen(operation.Steps, found, out var hasSucceeded);
            return operation with
            {
                Outcome = OperationOutcome.Done,
                Returned = Now,
                Revision = found.Revision,
                Succeeded = hasSucceeded,
                Steps = steps,
            };
        }

        if (operation.Outcome is OperationOutcome.NoEffect && operation.IsWrite && effect is not null)
        {
            Report("R10", $"Operation {operation.Number} was reported to have no effect, but it is in the log.");
        }
        else if (operation.Outcome is OperationOutcome.Done && operation.IsWrite
            && effect?.Revision != operation.Revision && !(effect is null && IsAnticipated(operation)))
        {
            Report(
                "R10",
                $"Operation {operation.Number} was acknowledged with revision {operation.Revision}, but the log says "
                + $"{effect?.Revision.ToString(CultureInfo.InvariantCulture) ?? "nothing"}.");
        }

        return operation;
    }

    /// <summary>
    /// Whether the operation asks to compact revisions that a member has already compacted automatically to free space.
    /// Such a request is acknowledged, although no log entry shows an effect for it.
    /// </summary>
    private bool IsAnticipated(Operation operation) =>
        operation.Steps is [{ Kind: StepKind.Compact } step] && step.Revision <= _trimmed;

    private void RecordEffect(in LogEntry entry, in CommandResult result)
    {
        if (!CommandCodec.TryDecode(entry.Payload, out var command) || command is null)
        {
            return;
        }

        _trimmed = command is Compact { IsTrim: true } trim ? trim.Revision : _trimmed;
        int number;
        if (command.Session is { } stamp)
        {
            if (!_byStamp.TryGetValue(stamp, out number))
            {
                return;
            }
        }
        else if (ValueOf(command) is not { } value || !_byValue.TryGetValue(value, out number))
        {
            return;
        }

        while (_effects.Count <= number)
        {
            _effects.Add(null);
        }

        if (_effects[number] is null)
        {
            _effects[number] = result;
        }
        else if (command.Session is null)
        {
            Report("R10", $"Operation {number} without a session took effect twice, the second time at {entry.Id}.");
        }
    }

    /// <summary>
    /// Returns the first value that the command writes. Every operation in a simulation writes different values, so the
    /// value identifies the operation.
    /// </summary>
    private static string? ValueOf(Command command) => command switch
    {
        Put put => Text(put.Value),
        Append append => Text(append.Item),
        Txn txn => txn.Then
            .Select(step => step.Put is { } put ? Text(put.Value)
                : step.Append is { } append ? Text(append.Item) : null)
            .FirstOrDefault(value => value is not null),
        _ => null,
    };

    private static string Text(ReadOnlyMemory<byte> value) => Encoding.UTF8.GetString(value.Span);
}
