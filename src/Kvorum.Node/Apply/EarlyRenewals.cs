using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Finds committed lease renewals that are waiting behind a slow entry and are certain to succeed, so that the node can
/// acknowledge them before they are applied. This matters because a client gives up a lease if a renewal gets no
/// response within the TTL. Both the replica's thread and the applier's thread use this class.
/// </summary>
/// <remarks>
/// A renewal is certain to succeed if a grant or renewal of the same lease by the same user has been applied, and no
/// entry since then can have removed the lease or changed who may renew it. All other renewals get their results from
/// the applier.
/// </remarks>
internal sealed class EarlyRenewals
{
    /// <summary>
    /// The offsets of an encoded command's kind and flags, and the flag bits used here (docs/internals/formats.md).
    /// </summary>
    private const int KindAt = 1, FlagsAt = 2, LeaseFlag = 4, SenderFlags = 32 | 64;

    private readonly Lock _lock = new();

    /// <summary>
    /// The leases whose renewals may be acknowledged before they are applied, as of the last applied entry.
    /// </summary>
    private readonly Dictionary<long, Renewable> _leases = [];

    /// <summary>
    /// The committed entries that may affect a lease renewal, and have been neither applied nor examined by
    /// <c>TakeCertain</c>. The queue is bounded, because Raft limits the number of unapplied entries.
    /// </summary>
    private readonly Queue<LogEntry> _unexamined = new();

    /// <summary>For each lease, a summary of the examined but unapplied entries that affect it.</summary>
    private readonly Dictionary<long, Doubt> _doubts = [];

    /// <summary>
    /// The index of the last committed entry found so far that may affect the renewal of any lease
    /// (<c>AffectsAllLeases</c>). Zero once that entry is applied.
    /// </summary>
    private LogIndex _barrier;

    public static bool IsRenewal(in LogEntry entry) =>
        entry.Kind is EntryKind.Command && (CommandKind)entry.Payload.Span[KindAt] is CommandKind.LeaseRenew;

    public static bool IsExpiry(in LogEntry entry) =>
        entry.Kind is EntryKind.Command && (CommandKind)entry.Payload.Span[KindAt] is CommandKind.LeaseExpire;

    /// <summary>Returns whether the time to apply an entry can grow with the number of stored keys.</summary>
    public static bool MayBeSlow(in LogEntry entry) => entry.Kind is EntryKind.Command
        && (CommandKind)entry.Payload.Span[KindAt] switch
        {
            CommandKind.Put or CommandKind.Append or CommandKind.LeaseGrant or CommandKind.LeaseRenew => false,
            CommandKind.DeleteRange or CommandKind.Txn => WorkEstimate.IsNeeded(Decode(entry)),
            _ => true,
        };

    /// <summary>
    /// Returns whether a command of this kind may change the outcome of any lease's renewal, so that later renewals
    /// cannot be acknowledged before the command is applied. The code lists the kinds that cannot, so a newly added
    /// kind gets the safe answer, true.
    /// </summary>
    public static bool AffectsAllLeases(CommandKind kind) => kind is not (
        CommandKind.Put or CommandKind.Append or CommandKind.DeleteRange or CommandKind.Txn or CommandKind.Compact
        or CommandKind.LeaseGrant or CommandKind.LeaseRenew or CommandKind.LeaseRevoke or CommandKind.LeaseExpire
        or CommandKind.LeaseCheckpoint or CommandKind.ExpireSessions or CommandKind.SetAlarm or CommandKind.SetQuota
        or CommandKind.SetClusterVersion or CommandKind.TokenChange or CommandKind.ImportRows);

    /// <summary>
    /// Records committed entries before they are queued for the applier. Runs on the replica's thread.
    /// </summary>
    public void OnCommitted(IReadOnlyList<LogEntry> entries)
    {
        lock (_lock)
        {
            for (var i = 0; i < entries.Count; i++)
            {
                if (IsRelevant(entries[i]))
                {
                    _unexamined.Enqueue(entries[i]);
                }
            }
        }
    }

    /// <summary>
    /// Examines the committed entries that are waiting to be applied, each only once. Runs on the replica's thread.
    /// </summary>
    /// <returns>The renewals among them that are certain to succeed, each with its lease's TTL.</returns>
    public List<(EntryId Entry, long TtlSeconds)> TakeCertain()
    {
        List<(EntryId, long)> certain = [];
        lock (_lock)
        {
            while (_unexamined.TryDequeue(out var entry))
            {
                var command = Decode(entry);
                if (command is LeaseRenew renewal && TtlIfCertain(renewal) is { } seconds)
                {
                    certain.Add((entry.Id, seconds));
                }

                _barrier = AffectsAllLeases(command.Kind) ? entry.Index : _barrier;
                foreach (var id in LeasesAffectedBy(command))
                {
                    var isHarmless = command is Put or Txn && !IsDoubtful(id, command.Identity);
                    _doubts[id] = new Doubt(entry.Index, isHarmless ? command.Identity : null);
                }
            }
        }

        return certain;
    }

    /// <summary>
    /// Updates the table of leases after the state machine has applied an entry. Runs on the applier's thread.
    /// </summary>
    public void OnApplied(in LogEntry entry, KvMachine machine)
    {
        if (!IsRelevant(entry))
        {
            return;
        }

        var command = Decode(entry);
        var renewed = RenewedBy(command, entry.Index, machine);
        lock (_lock)
        {
            while (_unexamined.TryPeek(out var next) && next.Index <= entry.Index)
            {
                _unexamined.Dequeue();
            }

            _barrier = _barrier <= entry.Index ? LogIndex.Zero : _barrier;
            if (AffectsAllLeases(command.Kind))
            {
                _leases.Clear();
            }
            else if (renewed is not null)
            {
                _leases[renewed.Id] = new Renewable(renewed.TtlSeconds, command.Identity, IsPermitted: true);
            }

            foreach (var id in LeasesAffectedBy(command))
            {
                Settle(id, command, entry.Index);
            }
        }
    }

    /// <summary>
    /// Drops a removed lease from the table, or all leases when a snapshot is loaded. Runs on the applier's thread.
    /// </summary>
    public void OnChanged(LeaseChange change)
    {
        lock (_lock)
        {
            if (change.Id == 0)
            {
                // A snapshot was loaded, so forget everything. The snapshot covers all queued entries, and the applier
                // may skip some of them without calling OnApplied.
                _leases.Clear();
                _unexamined.Clear();
                _doubts.Clear();
                _barrier = LogIndex.Zero;
            }
            else if (change.TtlSeconds == 0)
            {
                _leases.Remove(change.Id);
            }
        }
    }

    /// <summary>
    /// Whether the entry can affect the outcome of a lease renewal. A put or transaction that names no user never can.
    /// If authentication is on, such a write is refused. If it is off, a renewal does not depend on which keys are
    /// attached to the lease.
    /// </summary>
    private static bool IsRelevant(in LogEntry entry) => entry.Kind is EntryKind.Command
        && (CommandKind)entry.Payload.Span[KindAt] switch
        {
            CommandKind.Put when (entry.Payload.Span[FlagsAt] & LeaseFlag) == 0 => false,
            CommandKind.Put or CommandKind.Txn => (entry.Payload.Span[FlagsAt] & SenderFlags) != 0,
            CommandKind.LeaseGrant or CommandKind.LeaseRenew or CommandKind.LeaseRevoke or CommandKind.LeaseExpire =>
                true,
            var kind => AffectsAllLeases(kind),
        };

    private static Command Decode(in LogEntry entry) =>
        CommandCodec.TryDecode(entry.Payload, out var command) && command is not null
            ? command
            : throw new InvariantException("A command in the log is known and well formed.");

    /// <summary>
    /// Returns the leases that the command may remove or attach keys to. Attached keys matter because a renewal needs
    /// write permission for each of the lease's keys.
    /// </summary>
    private static IEnumerable<long> LeasesAffectedBy(Command? command) => command switch
    {
        LeaseRevoke revoke => [revoke.Id],
        LeaseExpire expire => [expire.Id],
        Put { Lease: not 0 } put => [put.Lease],
        Txn txn => txn.Then.Concat(txn.Else)
            .SelectMany(static operation => LeasesAffectedBy(operation.Put ?? (Command?)operation.Txn)),
        _ => [],
    };

    /// <summary>
    /// Returns the lease that the command granted or renewed, if any. The implicit lease of a put with a TTL is
    /// excluded, because any write to its key removes that lease.
    /// </summary>
    private LeaseView? RenewedBy(Command command, LogIndex index, KvMachine machine)
    {
        var id = command switch { LeaseGrant grant => grant.Id, LeaseRenew renewal => renewal.Id, _ => 0 };
        var isKnown = _leases.ContainsKey(id); // No lock is needed: only this thread modifies the table.
        return id != 0 && machine.FindLease(id, withKeys: !isKnown) is { } lease && lease.RenewedAt == index.Value
            && !lease.Keys.Any(key => OwnLease.IdOf(key, (ulong)lease.Id) == lease.Id)
            ? lease
            : null;
    }

    private void Settle(long id, Command command, LogIndex index)
    {
        if (_doubts.TryGetValue(id, out var doubt) && doubt.Last <= index)
        {
            _doubts.Remove(id);
        }

        if (command is Put or Txn && _leases.TryGetValue(id, out var lease) && lease.Sender != command.Identity)
        {
            _leases[id] = lease with { IsPermitted = false };
        }
    }

    /// <summary>
    /// Returns the lease's TTL if the renewal is certain to succeed, otherwise null. A renewal that belongs to a client
    /// session is never certain, since it may turn out to be a retry, or the session may be refused.
    /// </summary>
    private long? TtlIfCertain(LeaseRenew renewal) =>
        renewal.Session is null && _barrier == LogIndex.Zero && !IsDoubtful(renewal.Id, renewal.Identity)
        && _leases.TryGetValue(renewal.Id, out var lease) && lease.IsPermitted && lease.Sender == renewal.Identity
            ? lease.TtlSeconds
            : null;

    private bool IsDoubtful(long id, AuthIdentity? sender) =>
        _doubts.TryGetValue(id, out var doubt) && (doubt.Except is null || doubt.Except != sender);

    /// <param name="Sender">The sender of the last grant or renewal.</param>
    /// <param name="IsPermitted">
    /// True if <c>Sender</c> is still known to have permission to renew the lease, because no other user has attached a
    /// key to it since the last grant or renewal.
    /// </param>
    private readonly record struct Renewable(long TtlSeconds, AuthIdentity? Sender, bool IsPermitted);

    /// <param name="Last">The last entry that affects the lease.</param>
    /// <param name="Except">
    /// The user whose renewals of the lease are still certain to succeed, or null. It is set only if all unapplied
    /// entries that affect the lease come from this user and only attach keys.
    /// </param>
    private readonly record struct Doubt(LogIndex Last, AuthIdentity? Except);
}
