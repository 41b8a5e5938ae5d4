using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Decides when to take a Raft snapshot. A snapshot is due when the log written since the last snapshot exceeds a
/// minimum size. With the memory engine, that part of the log must also be larger than the last snapshot, so that
/// snapshots never cause more disk writes than the log does.
/// </summary>
internal sealed class LogCompactor(long logBytesMin, long lastSnapshotBytes, long logBytes, TimeProvider time)
{
    /// <summary>
    /// The first retry delay after a snapshot failed for lack of space. It doubles with each failure.
    /// </summary>
    private static readonly TimeSpan RetryMin = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan RetryMax = TimeSpan.FromMinutes(2);

    /// <summary>
    /// Whether the engine is persistent, which makes a snapshot nearly free regardless of the state's size.
    /// </summary>
    public bool IsStateKept { get; init; }

    /// <summary>
    /// An optional threshold on the number of entries. Once this many entries have been written since the last
    /// snapshot, the log counts as large enough for a snapshot, even if it is below the minimum size in bytes.
    /// </summary>
    public long? EntriesMin { get; init; }

    /// <summary>Entries since the last snapshot.</summary>
    public long Entries { private get; set; }

    private bool IsDue =>
        (_logBytes >= _logBytesMin || Entries >= EntriesMin) && (IsStateKept || _logBytes >= _lastSnapshotBytes);

    private readonly Lock _lock = new();
    private TimeSpan _retry = RetryMin;
    private long? _failedAt;
    private long _logBytesMin = logBytesMin;
    private long _logBytes = logBytes;
    private long _lastSnapshotBytes = lastSnapshotBytes;
    private bool _isTaking;
    private TaskCompletionSource? _next;
    private Exception? _stopped;

    /// <summary>Whether the last snapshot did not fit on the disk. It is retried automatically after a delay.</summary>
    public bool HasFailed
    {
        get
        {
            lock (_lock)
            {
                return _failedAt is not null;
            }
        }
    }

    /// <summary>The bytes of log that were written since this node last took a snapshot.</summary>
    public long LogBytes => Volatile.Read(ref _logBytes);

    /// <summary>Returns whether to take a snapshot that is not due: none is running, or awaits its retry.</summary>
    /// <param name="isSmaller">Whether the state has shrunk, so that the retry need not be awaited.</param>
    public bool TryBegin(bool isSmaller = false)
    {
        lock (_lock)
        {
            var mayBegin = !_isTaking && (_failedAt is null || isSmaller);
            _isTaking |= mayBegin;
            _failedAt = mayBegin ? null : _failedAt;
            return mayBegin;
        }
    }

    /// <summary>
    /// Sets the log size that triggers a snapshot. It is used to lower that size when the disk is small.
    /// </summary>
    public void LimitLog(long bytes) => Volatile.Write(ref _logBytesMin, bytes);

    /// <summary>Counts appended entries, and returns whether to take a snapshot now.</summary>
    public bool OnAppended(IReadOnlyList<LogEntry> entries)
    {
        var bytes = BytesOf(entries);
        lock (_lock)
        {
            _logBytes += bytes;
            Entries += entries.Count;
            if (_isTaking || _failedAt is not null || !IsDue)
            {
                return false;
            }

            _isTaking = true;
            return true;
        }
    }

    public void OnTaken(SnapshotDescriptor snapshot)
    {
        lock (_lock)
        {
            _isTaking = false;
            _failedAt = null;
            _retry = RetryMin;
            _logBytes = 0;
            Entries = 0;
            _lastSnapshotBytes = (long)snapshot.Length;
            _next?.TrySetResult();
            _next = null;
        }
    }

    /// <summary>Completes when the next snapshot is durable.</summary>
    public Task WaitForNext()
    {
        lock (_lock)
        {
            if (_stopped is not null)
            {
                return Task.FromException(_stopped);
            }

            _next ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _next.Task;
        }
    }

    /// <summary>
    /// Records that the snapshot did not fit on the disk. <see cref="IsRetryDue"/> reports when to try again.
    /// </summary>
    public void OnFailed(Exception error)
    {
        lock (_lock)
        {
            _isTaking = false;
            _failedAt = time.GetTimestamp();
            _next?.TrySetException(error);
            _ = _next?.Task.Exception; // Mark the exception as observed: all waiters may have cancelled.
            _next = null;
        }
    }

    /// <summary>
    /// Returns true, once per failure, when a failed snapshot should be retried. The retry is needed because the log
    /// cannot be truncated without a snapshot.
    /// </summary>
    public bool IsRetryDue()
    {
        lock (_lock)
        {
            if (_failedAt is not { } failedAt || time.GetElapsedTime(failedAt) < _retry)
            {
                return false;
            }

            _retry = _retry * 2 < RetryMax ? _retry * 2 : RetryMax;
            _failedAt = null;
            _isTaking = true;
            return true;
        }
    }

    /// <summary>Returns the encoded size of the entries, in bytes.</summary>
    public static long BytesOf(IReadOnlyList<LogEntry> entries)
    {
        long bytes = 0;
        for (var i = 0; i < entries.Count; i++)
        {
            bytes += EntryCodec.Size(entries[i]);
        }

        return bytes;
    }

    /// <summary>Fails current and future waits for a snapshot, because the node has stopped.</summary>
    public void Stop(Exception reason)
    {
        lock (_lock)
        {
            _stopped ??= reason;
            _next?.TrySetException(_stopped);
            _ = _next?.Task.Exception;
            _next = null;
        }
    }
}
