using System.Runtime.InteropServices;
using System.Text;
using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>One change of a key, as a watcher must receive it.</summary>
/// <param name="Value">The new value; null if the key was deleted.</param>
/// <param name="IsCreated">Whether the key did not exist before.</param>
/// <param name="Before">The previous value; null if the key did not exist.</param>
internal readonly record struct WrittenValue(long Revision, string Key, string? Value, bool IsCreated, string? Before)
{
    /// <summary>The lease that the key is attached to after the change; 0 for none.</summary>
    public long Lease { get; init; }
}

/// <summary>
/// Records every change of every key by applying the committed log to a reference state machine. That machine never
/// restarts or takes snapshots, and no recorded change is ever discarded.
/// </summary>
internal sealed class ChangeLedger : WorldObserver
{
    private readonly KvMachine _machine = new(MemoryEngine.Create(), new KvOptions());
    private readonly Dictionary<string, string> _values = [];
    private readonly Dictionary<string, List<int>> _changesOf = [];
    private readonly List<WrittenValue> _written = [];
    private readonly SortedSet<long> _compactions = [];
    private readonly LeaseLedger _leases;
    private readonly CoverageCounters _coverage;

    public ChangeLedger(LeaseLedger leases, CoverageCounters coverage)
    {
        _leases = leases;
        _coverage = coverage;
        _machine.Written = OnWritten;
    }

    /// <summary>All changes in revision order, and within a revision in write order.</summary>
    public IReadOnlyList<WrittenValue> Written => _written;

    public long Revision => _machine.Revision;

    /// <summary>The newest revision that was compacted; 0 for none.</summary>
    public long Compacted => _compactions.Max;

    /// <summary>Whether a compaction at exactly this revision succeeded.</summary>
    public bool IsCompacted(long revision) => _compactions.Contains(revision);

    /// <summary>A key's value at a revision; default if the key did not exist.</summary>
    public WrittenValue ValueAt(string key, long revision)
    {
        if (_changesOf.TryGetValue(key, out var changes))
        {
            for (var i = changes.Count - 1; i >= 0; i--)
            {
                if (_written[changes[i]].Revision <= revision)
                {
                    return _written[changes[i]] is { Value: not null } written ? written : default;
                }
            }
        }

        return default;
    }

    public override void Applied(
        int node, ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash)
    {
        foreach (ref readonly var entry in entries)
        {
            if (entry.Index != _machine.Applied.Next)
            {
                continue;
            }

            var first = _written.Count;
            var result = _machine.Apply(entry);
            if (entry.Kind is EntryKind.Command && CommandCodec.TryDecode(entry.Payload, out var command)
                && command is not null)
            {
                var written = CollectionsMarshal.AsSpan(_written)[first..];
                if (_leases.Applied(command, result, written, Now) is { } problem)
                {
                    Report(problem.Rule, $"{command.Kind} at index {entry.Index}: {problem.Text}");
                }

                RecordCompaction(command, result);
            }
        }

        _machine.Publish();
    }

    private void RecordCompaction(Command command, in CommandResult result)
    {
        if (command is Compact { Revision: var revision })
        {
            var isDelete = _written.Count > 0 && _written[^1].Value is null && _written[^1].Revision == revision;
            _coverage.ReachIf(result.Status is CommandStatus.Ok && isDelete, "compacted.at.delete");
            _coverage.ReachIf(result.Status is CommandStatus.Compacted, "compacted.again");
            if (result.Status is CommandStatus.Ok)
            {
                _compactions.Add(revision);
            }
        }
    }

    private void OnWritten(in Row row)
    {
        var key = Encoding.UTF8.GetString(row.Key);
        var before = _values.GetValueOrDefault(key);
        var revision = row.Header.Mod.Main;
        if (!_changesOf.TryGetValue(key, out var changes))
        {
            changes = [];
            _changesOf[key] = changes;
        }

        changes.Add(_written.Count);
        if (row.Header.IsTombstone)
        {
            _values.Remove(key);
            _written.Add(new WrittenValue(revision, key, null, false, before));
            return;
        }

        var value = Encoding.UTF8.GetString(row.Value);
        _values[key] = value;
        _written.Add(new WrittenValue(revision, key, value, before is null, before) { Lease = row.Header.Lease });
    }
}
