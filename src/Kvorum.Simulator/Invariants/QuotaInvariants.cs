using System.Text;
using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Q1: every replica has the quotas set by the log, and its usage counters match a recount of its keys and leases.
/// Q2: usage never grows beyond its limit.
/// Q3: a refusal names a limit that is in force and that the command could exceed.
/// </summary>
internal sealed class QuotaInvariants(CoverageCounters coverage) : WorldObserver
{
    private readonly List<(LogIndex Index, Quota Quota)> _changes = [];
    private readonly KvMachine?[] _machines = new KvMachine?[SimSettings.NodeSlotsMax + 1];

    /// <summary>The last observed usage on each node. Used for lookups only, never enumerated.</summary>
    private readonly Dictionary<(int Node, QuotaResource, string Subject), long> _seen = [];

    private LogIndex _highest;

    public override void Started(int node, RaftNode raft, KvMachine machine, RecoveredState recovered)
    {
        _machines[node] = machine;
        Check(node, mayJump: true);
    }

    public override void Restored(int node, SnapshotDescriptor snapshot, ulong stateHash)
    {
        coverage.ReachIf(_machines[node] is { Quotas.Prefixes.Count: > 0 }, "quota.restored");
        Check(node, mayJump: true);
    }

    public override void Applied(
        int node, ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash)
    {
        for (var i = 0; i < entries.Length; i++)
        {
            if (entries[i].Index > _highest && entries[i].Kind is EntryKind.Command
                && CommandCodec.TryDecode(entries[i].Payload, out var command))
            {
                _highest = entries[i].Index;
                if (command is SetQuota set && results[i].Status is CommandStatus.Ok)
                {
                    _changes.Add((_highest, set.Quota));
                }
                else if (results[i].Detail is QuotaExcess excess)
                {
                    CheckRefusal(entries[i], excess);
                }
            }
        }

        var first = entries[0].Index;
        var last = entries[^1].Index;
        Check(node, mayJump: _changes.Exists(change => change.Index >= first && change.Index <= last));
    }

    private static string SubjectOf(Quota quota) =>
        quota is PrefixQuota storage ? Encoding.Latin1.GetString(storage.Prefix.Span) : ((UserQuota)quota).User;

    private List<Quota> QuotasAt(LogIndex index) =>
    [
        .. _changes.Where(change => change.Index <= index).Select(change => change.Quota).Reverse()
            .DistinctBy(quota => (quota is PrefixQuota, SubjectOf(quota))).Where(quota => quota.HasLimit),
    ];

    private long? LimitOf(LogIndex index, QuotaResource resource, string subject)
    {
        var quotas = QuotasAt(index);
        var prefix = quotas.OfType<PrefixQuota>().FirstOrDefault(quota => SubjectOf(quota) == subject);
        var users = quotas.OfType<UserQuota>().Where(quota => quota.User == subject || quota.User == "")
            .OrderByDescending(quota => quota.User.Length);
        return resource switch
        {
            QuotaResource.Bytes => prefix?.BytesMax,
            QuotaResource.Keys => prefix?.KeysMax,
            QuotaResource.Leases => users.FirstOrDefault(quota => quota.LeasesMax is not null)?.LeasesMax,
            _ => users.FirstOrDefault(quota => quota.WorkMax is not null)?.WorkMax,
        };
    }

    private void CheckRefusal(in LogEntry entry, QuotaExcess excess)
    {
        coverage.ReachIf(true, $"quota.refused.{excess.Resource}".ToLowerInvariant());

        // The refusal must report the current limit, and the command must be large enough to exceed that limit. The
        // payload's length is an upper bound on the number of bytes, keys or leases that a command can add.
        if (LimitOf(entry.Index, excess.Resource, excess.Subject) != excess.Limit
            || excess.Use + entry.Payload.Length <= excess.Limit)
        {
            Report("Q3", $"Entry {entry.Id} was refused without cause: {excess}.");
        }
    }

    /// <param name="mayJump">
    /// True if the quotas changed or the state machine was reloaded since the last check. Usage is then allowed to
    /// exceed a limit.
    /// </param>
    private void Check(int node, bool mayJump)
    {
        if (_machines[node] is not { } machine)
        {
            return;
        }

        var expected = QuotasAt(machine.Applied).Select(quota => Convert.ToHexString(quota.Encode()));
        if (!expected.Order(StringComparer.Ordinal).SequenceEqual(
            machine.Quotas.All.Select(quota => Convert.ToHexString(quota.Encode())).Order(StringComparer.Ordinal)))
        {
            Report("Q1", $"At index {machine.Applied}, node {node} has other quotas than the log has set.");
        }

        var rows = new Rows([]);
        machine.Engine.ScanNewest(KeyRange.From(default), ref rows);
        foreach (var use in machine.Quotas.Prefixes)
        {
            var prefix = SubjectOf(use.Quota);
            var own = rows.All.FindAll(row => row.Key.StartsWith(prefix, StringComparison.Ordinal));
            Compare(QuotaResource.Keys, prefix, use.Keys, own.Count, use.Quota.KeysMax);
            Compare(QuotaResource.Bytes, prefix, use.Bytes, own.Sum(row => row.Bytes), use.Quota.BytesMax);
        }

        foreach (var holder in machine.Holders.Where(holder => holder.Name.Length > 0))
        {
            var limit = LimitOf(machine.Applied, QuotaResource.Leases, holder.Name);
            var owned = machine.LeaseIds().Count(id => machine.FindLease(id, withKeys: false)?.Owner == holder.Name);
            Compare(QuotaResource.Leases, holder.Name, holder.Leases, owned, limit);
        }

        void Compare(QuotaResource resource, string subject, long use, long recount, long? limit)
        {
            if (use != recount)
            {
                Report("Q1", $"Node {node} counts {use} {resource} for '{subject}', but holds {recount}.");
            }
            else if (!mayJump && use > limit && use > _seen.GetValueOrDefault((node, resource, subject)))
            {
                Report("Q2", $"On node {node}, '{subject}' has grown to {use} {resource}, above its limit of {limit}.");
            }

            _seen[(node, resource, subject)] = use;
        }
    }

    private readonly record struct Rows(List<(string Key, long Bytes)> All) : IRowVisitor
    {
        public bool Visit(in Row row)
        {
            if (!row.Header.IsTombstone)
            {
                All.Add((Encoding.Latin1.GetString(row.Key), row.Key.Length + row.Value.Length));
            }

            return true;
        }
    }
}
