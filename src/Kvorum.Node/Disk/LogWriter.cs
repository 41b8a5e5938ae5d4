using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// Writes the replica's log in order, with one sync for all queued writes (group commit). It then sends the messages
/// that waited for the sync, and reports <see cref="Persisted"/>. A failed sync stops the node, without a retry or an
/// acknowledgement.
/// </summary>
internal sealed class LogWriter
{
    /// <summary>
    /// The maximum number of messages that may wait for a sync while the disk is full. Further messages are dropped.
    /// Each takes a few dozen bytes.
    /// </summary>
    private const int BlockedMessagesMax = 4096;

    private readonly Lock _lock = new();
    private readonly GroupId _group;
    /// <summary>The delay before retrying a write on a full disk.</summary>
    private static readonly TimeSpan FullDiskRetry = TimeSpan.FromSeconds(2);

    private readonly Wal _wal;
    private readonly LogSpace _space;
    private readonly SyncLatencyTracker _syncs;
    private readonly Outbox _outbox;
    private readonly TimeProvider _time;
    private readonly NodeMetrics _metrics;
    private readonly Action<Input> _post;
    private readonly Action _prepareSegment;
    private Work _next = new();
    private Work _current = new();
    private Stage _stage;
    private long _heldAt;

    public LogWriter(
        GroupId group, Wal wal, LogSpace space, SyncLatencyTracker syncs, Outbox outbox, TimeProvider time,
        NodeMetrics metrics, Action<Input> post, Action prepareSegment)
    {
        _group = group;
        _wal = wal;
        _space = space;
        _syncs = syncs;
        _outbox = outbox;
        _time = time;
        _metrics = metrics;
        _post = post;
        _prepareSegment = prepareSegment;
        space.OnWritten(0, wal.BytesAvailable);
    }

    /// <summary>Observes syncs for the simulator; null in production.</summary>
    public ReplicaObserver? Observer { get; init; }

    public required ILogger Logger { get; init; }

    /// <summary>
    /// Queues the log writes of one Raft step, and the messages that must be sent only after those writes are synced.
    /// Runs on the replica's thread.
    /// </summary>
    public void Add(Effects effects)
    {
        lock (_lock)
        {
            var work = _next;
            if (effects.HardState is { } hardState)
            {
                work.Parts.Add(new Part(PartKind.HardState, hardState, default, 0, 0));
            }

            if (effects.LogStart is { } logStart)
            {
                work.Parts.Add(new Part(PartKind.Reset, default, logStart, 0, 0));
            }

            if (effects.Append.Count > 0)
            {
                work.Parts.Add(new Part(PartKind.Entries, default, default, work.Entries.Count, effects.Append.Count));
                work.Entries.AddRange(effects.Append);
                var bytes = LogCompactor.BytesOf(effects.Append);
                work.Bytes += bytes;
                _space.OnQueued(bytes);
            }

            if (!_space.IsBlocked || work.Messages.Count < BlockedMessagesMax)
            {
                work.Messages.AddRange(effects.SendAfterSync);
            }

            if (effects.Write > work.Last)
            {
                work.Last = effects.Write;
            }
        }
    }

    /// <summary>
    /// Queues a truncation of the log up to <paramref name="kept"/>, which a durable snapshot covers. Runs on the
    /// replica's thread.
    /// </summary>
    public void Truncate(EntryId kept)
    {
        lock (_lock)
        {
            _next.Truncate = kept;
        }
    }

    /// <summary>
    /// Writes and syncs the queued batch, then sends the messages that waited for the sync and reports
    /// <c>Persisted</c>. A batch that was waiting for disk space goes first.
    /// </summary>
    public void Turn()
    {
        for (var isHeld = true; isHeld;)
        {
            isHeld = _space.IsBlocked;
            if (!isHeld)
            {
                lock (_lock)
                {
                    if (_next.IsEmpty)
                    {
                        return;
                    }

                    (_current, _next) = (_next, _current);
                }

                _stage = Stage.Append;
            }
            else if (_time.GetElapsedTime(_heldAt) < FullDiskRetry)
            {
                return;
            }

            if (!TryFinish(_current))
            {
                return;
            }

            _current.Clear();
        }
    }

    /// <summary>
    /// Runs the batch's remaining stages: append, sync and truncate. Returns false if the disk is full. The failed
    /// stage is then retried later, and newer writes wait until it succeeds. Nothing is reported as durable before its
    /// sync succeeds.
    /// </summary>
    private bool TryFinish(Work work)
    {
        try
        {
            if (_stage is Stage.Append)
            {
                Append(work);
                _stage = Stage.Sync;
            }

            if (_stage is Stage.Sync)
            {
                Sync(work);
                _stage = Stage.Truncate;
            }

            if (work.Truncate is { } kept)
            {
                _wal.CutBefore(_group, kept);
            }

            if (_space.IsBlocked)
            {
                Log.LogWriteResumed(Logger);
                _space.IsBlocked = false;
            }
        }
        catch (IOException e) when (DiskErrors.IsFull(e))
        {
            if (!_space.IsBlocked)
            {
                Log.LogWriteBlocked(Logger, e.Message);
            }

            _heldAt = _time.GetTimestamp();
            _space.IsBlocked = true;
        }

        if (_wal.NeedsNextSegment)
        {
            _prepareSegment();
        }

        return !_space.IsBlocked;
    }

    private void Append(Work work)
    {
        var entries = System.Runtime.InteropServices.CollectionsMarshal.AsSpan(work.Entries);
        foreach (var part in work.Parts)
        {
            switch (part.Kind)
            {
                case PartKind.HardState: _wal.Append(_group, part.HardState); break;
                case PartKind.Reset: _wal.AppendReset(_group, part.LogStart); break;
                case PartKind.Entries: _wal.Append(_group, entries.Slice(part.First, part.Count)); break;
                default: throw new System.Diagnostics.UnreachableException();
            }
        }
    }

    private void Sync(Work work)
    {
        if (work.Parts.Count > 0)
        {
            _syncs.Begin();
            try
            {
                _wal.Sync();
            }
            finally
            {
                _metrics.Sync.Record((long)_syncs.End().TotalMicroseconds);
            }

            _space.OnWritten(work.Bytes, _wal.BytesAvailable);
            Observer?.Synced(work.Last);
        }

        _outbox.Send(work.Messages);
        if (work.Last != WriteId.None)
        {
            _post(new Persisted(work.Last));
        }
    }

    private enum Stage
    {
        Append,
        Sync,
        Truncate,
    }

    private enum PartKind
    {
        HardState,
        Reset,
        Entries,
    }

    private readonly record struct Part(PartKind Kind, HardState HardState, EntryId LogStart, int First, int Count);

    private sealed class Work
    {
        public readonly List<Part> Parts = [];
        public readonly List<LogEntry> Entries = [];
        public readonly List<Message> Messages = [];
        public WriteId Last;
        public long Bytes;
        public EntryId? Truncate;

        public bool IsEmpty => Parts.Count == 0 && Messages.Count == 0 && Last == WriteId.None && Truncate is null;

        public void Clear()
        {
            Parts.Clear();
            Entries.Clear();
            Messages.Clear();
            Last = WriteId.None;
            Bytes = 0;
            Truncate = null;
        }
    }
}
