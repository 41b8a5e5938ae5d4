using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Records each entry's result on the first node that applies it. Checks that other nodes get the same result (R11),
/// that a restored snapshot equals a replay of the log (R12), and that acknowledged writes survive (R10).
/// </summary>
internal sealed class StateLedger
{
    private readonly List<(CommandStatus Status, long Revision, long Count)> _results = [];
    private readonly Dictionary<ulong, (ulong Hash, int Node)> _hashes = [];
    private readonly RevisionSteps _revisions = new();
    private readonly SessionEffects _sessions = new();
    private readonly KvMachine _replay = new(SimEngine.Create(), new KvOptions());
    private long _acknowledged;

    /// <summary>Checks the result that a node got from applying an entry.</summary>
    /// <returns>The violated invariant with an explanation, or null.</returns>
    public (string Rule, string Text)? Applied(int node, in LogEntry entry, in CommandResult result)
    {
        var position = (int)entry.Index.Value - 1;
        if (position > _results.Count)
        {
            return ("R4", $"Node {node} applied index {entry.Index}; no node applied the previous one.");
        }

        if (position < _results.Count)
        {
            var first = _results[position];
            return first == (result.Status, result.Revision, result.Count)
                ? null
                : ("R11", $"Node {node} applied index {entry.Index} with result {result.Status}, revision "
                    + $"{result.Revision}, count {result.Count}; elsewhere it was {first.Status}, {first.Revision}, "
                    + $"{first.Count}.");
        }

        _results.Add((result.Status, result.Revision, result.Count));
        if (entry.Kind is EntryKind.Command && CommandCodec.TryDecode(entry.Payload, out var command)
            && command is not null)
        {
            var repeats = _sessions.Applied(entry.Index, command, result, out var problem);
            if ((problem ?? _revisions.Applied(entry.Index, command, result, repeats)) is { } text)
            {
                return (problem is null ? "K2" : "K3", text);
            }
        }

        _replay.Apply(entry);
        return null;
    }

    /// <summary>R11: checks that all nodes have the same state hash after applying the same index.</summary>
    public string? Hashed(int node, LogIndex index, ulong hash)
    {
        var position = index.Value;
        if (_hashes.TryAdd(position, (hash, node)))
        {
            return null;
        }

        var first = _hashes[position];
        return first.Hash == hash
            ? null
            : $"Node {node} has state hash {hash:x} at index {index}; node {first.Node} had {first.Hash:x}.";
    }

    /// <summary>
    /// Whether the checker's own state machine, which replays the log as a reference, has applied exactly up to this
    /// index. Only then can a node's state at the index be compared with the reference.
    /// </summary>
    public bool IsAt(LogIndex index)
    {
        _replay.Publish();
        return _replay.Applied == index;
    }

    /// <summary>
    /// Checks invariant R12: a node's rows, sessions and revisions must equal those produced by replaying the log.
    /// Compares the hashes of snapshots of the two states.
    /// </summary>
    public string? CompareContent(int node, KvMachine machine) => Digest(machine) == Digest(_replay)
        ? null
        : $"Node {node} restored a snapshot, and its rows, revisions or client sessions at index {machine.Applied} "
            + "differ from a replay of the log.";

    /// <summary>Records the revision of an acknowledged write, and checks that some node has applied it.</summary>
    public string? Acknowledged(Operation operation)
    {
        if (operation is not { Outcome: OperationOutcome.Done, IsWrite: true, Succeeded: true })
        {
            return null;
        }

        _acknowledged = Math.Max(_acknowledged, operation.Revision);
        return operation.Revision <= _revisions.Newest
            ? null
            : $"Operation {operation.Number} was acknowledged at revision {operation.Revision}; no node has applied "
                + $"more than revision {_revisions.Newest}.";
    }

    /// <summary>R10: checks at the end of a run that a node has reached the highest acknowledged revision.</summary>
    public string? CheckKept(int node, long revision) => revision >= _acknowledged
        ? null
        : $"Node {node} ends at revision {revision}; revision {_acknowledged} was acknowledged to a client.";

    private static ulong Digest(KvMachine machine)
    {
        using var capture = machine.Capture();
        var hash = new StateHash(0);
        capture.WriteTo(bytes => hash.Add(bytes));
        return hash.Value;
    }
}
