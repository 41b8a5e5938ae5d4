using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Checks the authorization invariants. A1: a command that is not a retry is refused if and only if the permissions in
/// force at its log index forbid it. A2: a restarted node eventually trusts its copy of the permissions, but not before
/// it has applied all the permission changes in its log.
/// </summary>
internal sealed class AuthInvariants(SimRoster roster, CoverageCounters coverage) : WorldObserver
{
    private readonly AuthModel _model = new();
    private readonly HashSet<(SessionStamp, string?)> _answered = [];
    private readonly List<EntryId> _changes = [];
    private readonly LogIndex[] _mustReplay = new LogIndex[SimSettings.NodeSlotsMax + 1];
    private LogIndex _highest;
    private long _revision = 1;

    public SimNode[] Nodes { get; set; } = [];

    public override void Started(int node, RaftNode raft, KvMachine machine, RecoveredState recovered) =>
        _mustReplay[node] = _changes.FindLast(raft.Contains).Index;

    public override void Stepped(int node, RaftNode raft, Input input, Effects effects)
    {
        if (Nodes[node - 1].Process is { IsOpen: true } process && process.State.Index < _mustReplay[node])
        {
            coverage.ReachIf(true, "auth.replayed");
            if (process.Kvorum.StartState.IsAuthKnown)
            {
                Report("A2", $"Node {node} trusts its permissions before it has replayed entry {_mustReplay[node]}.");
            }
        }
    }

    public override void Applied(
        int node, ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash)
    {
        for (var i = 0; i < entries.Length; i++)
        {
            if (entries[i].Index > _highest && entries[i].Kind is EntryKind.Command
                && CommandCodec.TryDecode(entries[i].Payload, out var command) && command is not null)
            {
                _highest = entries[i].Index;
                Check(entries[i].Id, command, results[i].Status);
                Follow(entries[i].Id, command, results[i]);
            }
        }
    }

    public override void PhaseBegan(SimPhase phase)
    {
        if (phase is SimPhase.Ended && Array.Find(Nodes, node => roster.IsMember(node)
            && node.Process is { IsOpen: true, Kvorum.StartState.IsAuthKnown: false }) is { } stuck)
        {
            Report("A2", $"Node {stuck.NodeSlot} has caught up, but does not trust its permissions.");
        }
    }

    private void Check(EntryId entry, Command command, CommandStatus status)
    {
        if (status is CommandStatus.UnknownSession or CommandStatus.SequenceTooOld or CommandStatus.SequenceReused)
        {
            return;
        }

        var isRefused = status is CommandStatus.PermissionDenied or CommandStatus.UserEmpty;
        var isRetry = false;
        if (!isRefused && command.Session is { } stamp)
        {
            isRetry = !_answered.Add((stamp, command.Identity?.User));
        }

        var isAllowed = _model.Allows(command);
        coverage.ReachIf(isRefused, "auth.denied");
        coverage.ReachIf(isAllowed && _model.IsEnabled && command is Put or Append or Txn, "auth.allowed");
        coverage.ReachIf(isRetry && !isAllowed, "auth.retry.after.revocation");
        if (isRefused == isAllowed && !isRetry)
        {
            Report(
                "A1",
                $"{command.Kind} of '{command.Identity?.User}' at {entry} returned {status}, but the permissions "
                + $"{(isAllowed ? "allow" : "forbid")} it.");
        }
    }

    private void Follow(EntryId entry, Command command, in CommandResult result)
    {
        if (command is AuthChange change && result.Status is CommandStatus.Ok)
        {
            _model.Apply(change);
            if (_model.IsEnabled)
            {
                _changes.Add(entry);
            }
        }
        else if (result.Revision > _revision)
        {
            _revision = result.Revision;
            _model.Apply(command, result.Detail);
        }
    }
}
