using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// Opens the log and handles corruption. A log that is corrupt only in the middle is repaired from peers, and nothing
/// is lost. Any other corrupt log is salvaged: the node first durably gives up its right to vote, then keeps the
/// provably intact entries, and receives the rest from the leader.
/// </summary>
/// <remarks>
/// A node that lost log entries or its vote must never act as if it had them (protocol-aware recovery, Alagappan et
/// al., FAST 2018). After a salvage the directory gets a new id (incarnation), so peers treat it as replaced: the node
/// receives the log, but counts in no quorum until it is promoted again.
/// </remarks>
internal sealed class LogRecovery(
    NodeOptions options, IDisk disk, DataDirectory directory, SnapshotStore snapshots, ulong newIncarnation,
    ILogger logger)
{
    /// <summary>
    /// The memory overhead of each entry that is salvaged from a damaged log, in addition to its payload. It covers
    /// record headers and list slots.
    /// </summary>
    private const int KeptOverheadBytes = 256;

    private SalvagedLog _kept = SalvagedLog.Nothing;
    private string _problem = "";
    private string _lost = "";

    /// <summary>
    /// The reason why the node gave up its right to vote during this startup, having lost log data; null if the log was
    /// intact or was repaired.
    /// </summary>
    public string? Reason { get; private set; }

    /// <summary>The intact parts of a log that needs repair from peers.</summary>
    public BrokenLog? Broken { get; private set; }

    /// <summary>The data directory's current identity.</summary>
    public NodeIdentity Identity => directory.Identity;

    private WalOptions WalOptions => new()
    {
        ClusterId = options.ClusterId,
        Node = new NodeId(options.Node),
        SegmentBytes = options.WalSegmentBytes,
        RefusesTornTail = directory.IsLogDamaged,
    };

    private LogIndex Covered => snapshots.Newest?.LastIncluded.Index ?? LogIndex.Zero;

    /// <returns>Null if the log must first be repaired from peers (see <see cref="Broken"/>).</returns>
    /// <exception cref="DataDirectoryException">
    /// The log is damaged and this node is the only voter; nothing was changed.
    /// </exception>
    public Wal? Open(out RecoveredLog log)
    {
        var wal = TryOpen(out log, out _problem, out var salvaged);
        if (wal is not null)
        {
            directory.RememberLog();
            directory.ForgetDamage(); // Any earlier read error was transient or has been repaired.
            return wal;
        }

        var (start, intact) = Intact(salvaged);
        _kept = salvaged with
        {
            IsStartKnown = true,
            LogStart = start,
            Entries = [.. WithinMemoryLimit(intact)],
        };
        _lost = RangeOf(start.Index.Plus((ulong)intact.Count()).Next, salvaged.LastSeen);
        if (FindBroken() is { } broken)
        {
            if (Mender(broken).Mended is { } mended)
            {
                WriteMended(mended);
                return Adopt(out log); // The corrupt range held nothing that is still needed.
            }

            RefuseWhenAlone(intact.Concat(broken.Runs[^1].Entries));
            Log.LogIsMended(logger, _problem);
            Broken = broken;
            return null;
        }

        RefuseWhenAlone(intact);
        return GiveUp(reason =>
        {
            directory.Explain(reason);
            directory.BeginRepair(newIncarnation);
        }, out log);
    }

    /// <summary>Creates the state machine that repairs the log from peers.</summary>
    public LogMender Mender(BrokenLog broken) => new(
        new MendingOptions
        {
            Node = new NodeId(options.Node),
            Group = NodeRecovery.Group,
            GiveUpTicks = 3 * options.ElectionTicks,
            LeaderSilenceTicksMax = options.ElectionTicks,
            EntriesMax = options.AppendEntriesMax,
            FetchedBytesMax = options.Memory.RepairBytes,
        },
        broken, Covered);

    /// <summary>Writes the repaired log next to the corrupt one.</summary>
    public void WriteMended(MendedLog mended) =>
        Wal.WriteMended(disk, directory.MendedWalPath, WalOptions, NodeRecovery.Group, mended);

    /// <summary>Replaces the corrupt log with the repaired one. The node keeps its right to vote.</summary>
    public Wal Adopt(out RecoveredLog log)
    {
        directory.AdoptMendedLog();
        var wal = Wal.Open(disk, directory.WalPath, WalOptions);
        _kept = SalvagedLog.Nothing;
        Broken = null;
        log = wal.TakeRecovered(NodeRecovery.Group);
        var last = log.LogStart.Index.Plus((ulong)log.Entries.Count);
        Log.LogMended(logger, last.Value, log.HardState.Term.Value, directory.DamagedWalPath);
        return wal;
    }

    /// <summary>
    /// Rebuilds a damaged log from only the entries that are provably intact. The node gives up its right to vote,
    /// because it may have lost entries that it had acknowledged.
    /// </summary>
    /// <param name="giveUpVote">
    /// A callback that must mark the log as damaged, and then durably record that the node may not vote. It receives a
    /// human-readable reason.
    /// </param>
    public Wal GiveUp(Action<string> giveUpVote, out RecoveredLog log)
    {
        Reason = $"{_problem} Lost: {_lost}.";
        giveUpVote(Reason);

        Log.LogDamaged(
            logger, _problem, _lost, directory.DamagedWalPath, directory.Identity.Incarnation.ToString("x", null));
        var wal = Wal.Rebuild(
            disk, directory.WalPath, directory.DamagedWalPath, WalOptions, NodeRecovery.Group, _kept);
        directory.RememberLog();
        directory.ForgetDamage();
        log = new RecoveredLog(_kept.HardState, _kept.LogStart, _kept.Entries);
        return wal;
    }

    /// <returns>Null if the log has lost data, which <paramref name="problem"/> describes.</returns>
    private Wal? TryOpen(out RecoveredLog log, out string problem, out SalvagedLog salvaged)
    {
        log = new RecoveredLog(default, EntryId.Start, []);
        if (directory.HasLostLog)
        {
            problem = $"{directory.WalPath}: expected the log that was here, found no segment.";
            salvaged = SalvagedLog.Nothing;
            return null;
        }

        try
        {
            var wal = Wal.Open(disk, directory.WalPath, WalOptions);
            log = wal.TakeRecovered(NodeRecovery.Group);
            problem = Gap(log) ?? "";
            salvaged = SalvagedLog.Nothing;
            if (problem.Length == 0)
            {
                return wal;
            }

            salvaged = new SalvagedLog(
                log.HardState, true, log.LogStart, log.Entries, log.LogStart.Index.Plus((ulong)log.Entries.Count));
            wal.Dispose();
        }
        catch (WalCorruptException e)
        {
            problem = e.Message;
            salvaged = Wal.Salvage(disk, directory.WalPath, WalOptions, NodeRecovery.Group);
        }

        return null;
    }

    /// <summary>
    /// Returns the intact ranges of a corrupt log, so that the missing ranges can be fetched from peers. Returns null
    /// if that is not possible because the end of the log cannot be verified.
    /// </summary>
    private BrokenLog? FindBroken()
    {
        var broken = directory.HasLostLog
            ? null
            : Wal.ReadBroken(disk, directory.WalPath, WalOptions, NodeRecovery.Group);
        return broken is { Runs: [.., { Entries.Count: > 0 }] } || broken?.LastIndex <= Covered ? broken : null;
    }

    /// <summary>
    /// Returns an error message if entries are missing between the newest intact snapshot and the start of the log,
    /// which makes the log unusable. Returns null if there is no such gap.
    /// </summary>
    private string? Gap(RecoveredLog log)
    {
        var covered = snapshots.Newest?.LastIncluded ?? EntryId.Start;
        return log.LogStart.Index <= covered.Index
            ? null
            : $"{directory.WalPath}: the log begins after entry {log.LogStart}, and no whole snapshot reaches further "
                + $"than {covered}{string.Concat(snapshots.Damaged.Select(damaged => $" ({damaged})"))}.";
    }

    /// <summary>
    /// Returns the salvaged entries that follow on from the newest intact snapshot without a gap. If there is no
    /// snapshot, the entries must start at the very beginning of the log.
    /// </summary>
    private (EntryId Start, IEnumerable<LogEntry> Entries) Intact(SalvagedLog salvaged)
    {
        var covered = snapshots.Newest?.LastIncluded ?? EntryId.Start;
        return salvaged.IsStartKnown && salvaged.LogStart.Index <= covered.Index
            ? (salvaged.LogStart, salvaged.Entries)
            : (covered, salvaged.Entries.SkipWhile(entry => entry.Id != covered).Skip(1));
    }

    /// <summary>Limits the salvaged entries, which are held in memory. The leader resends the rest.</summary>
    private IEnumerable<LogEntry> WithinMemoryLimit(IEnumerable<LogEntry> entries)
    {
        var bytesLeft = options.Memory.RepairBytes;
        return entries.TakeWhile(entry =>
        {
            bytesLeft -= KeptOverheadBytes + entry.Payload.Length;
            return bytesLeft >= 0;
        });
    }

    private static string RangeOf(LogIndex from, LogIndex lastSeen)
    {
        return lastSeen >= from
            ? $"entries {from} to {lastSeen}, perhaps more, and what was voted for"
            : $"perhaps entries after {from.Previous}, and what was voted for";
    }

    private void RefuseWhenAlone(IEnumerable<LogEntry> entries)
    {
        var membership = snapshots.Newest?.Membership
            ?? new Membership(options.Initial.Select(member => new NodeId(member.Node)), []);
        foreach (var entry in entries)
        {
            if (entry.Kind is EntryKind.Membership && MembershipCodec.TryDecode(entry.Payload, out var newer, out _))
            {
                membership = newer;
            }
        }

        if (membership.Voters.Length == 1 && membership.IsVoter(new NodeId(options.Node)))
        {
            throw new DataDirectoryException(
                $"{_problem} Lost: {_lost}. This node is the only voter it knows of, so no peer has a copy. It cannot "
                + "start; the log was not changed. If the cluster has gained other voters, move the directory away "
                + "and add the node to the cluster again. Otherwise 'kvorum snapshot salvage' writes what is intact "
                + "to a file. Restore from that file or from a backup, whichever is newer.");
        }
    }
}
