using System.Buffers;
using System.Text;
using Kvorum.Node;
using Kvorum.Server.Input;
using Kvorum.Server.Jobs;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Auth;

/// <summary>
/// Appends JSON lines to a file in the background. A change reserves buffer space before it is proposed, so its line is
/// never dropped. Other events are dropped if they do not fit, and counted in a later line. Lines that cannot be
/// written stay queued. The file is reopened for each batch, so it can be rotated by renaming.
/// </summary>
internal sealed class AuditLog(string path, JobRunner jobs, ILogger logger, TimeProvider time)
{
    /// <summary>
    /// The limit on the total bytes of queued lines and reservations. A reservation is granted whenever the total is
    /// still below the limit, whatever its size, so that even a very large one can succeed.
    /// </summary>
    public const int PendingBytesMax = 16 << 20;

    /// <summary>
    /// The queue size above which events for denied requests are dropped. Anyone can cause denials and login attempts,
    /// so those events have lower limits than changes do. They then cannot fill the space that changes need.
    /// </summary>
    private const int QueuedBytesMaxForRefusals = 512 << 10;

    private const int QueuedBytesMaxForOthers = 4 << 20;
    private const int RefusalsPerIntervalMax = 100;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    /// <summary>The longest time that a change's response waits for its audit line, if the disk stalls.</summary>
    private static readonly TimeSpan WriteWaitMax = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Lock _fileLock = new();
    private ArrayBufferWriter<byte> _queued = new();

    /// <summary>The batch that is being written or whose write failed. Guarded by <see cref="_fileLock"/>.</summary>
    private ArrayBufferWriter<byte>? _unwritten;

    /// <summary>Non-null while a flush is scheduled; completes when that flush has finished.</summary>
    private TaskCompletionSource? _flushed;

    private long _pendingBytes;
    private int _refusals;
    private long _dropped;
    private volatile bool _isFailing;
    private volatile bool _isClosed;

    public bool IsFailing => _isFailing;

    /// <exception cref="ArgumentException">The file cannot be written.</exception>
    public static AuditLog? Open(AuthOptions options, JobRunner jobs, ILogger logger, TimeProvider time)
    {
        var log = options.AuditLogPath is { } typed
            ? new AuditLog(Path.GetFullPath(UserInputPath.ResolveOption("--audit-log", typed)), jobs, logger, time)
            : null;
        return log?.TryAppend([]) is { } problem ? throw new ArgumentException($"--audit-log: {problem}") : log;
    }

    /// <summary>
    /// Reserves buffer space for the audit line of a change. The reservation lasts until the line is recorded or
    /// <c>Release</c> is called.
    /// </summary>
    /// <param name="needsFile">If true, the reservation also fails while writes to the audit file are failing.</param>
    /// <returns>The bytes reserved.</returns>
    /// <exception cref="OverloadedException">
    /// The queue is full, or the file is needed and cannot be written.
    /// </exception>
    public long Reserve(AuditEvent change, bool needsFile)
    {
        var bytes = change.LineBytesMax;
        lock (_lock)
        {
            if (_pendingBytes >= PendingBytesMax || (needsFile && _isFailing))
            {
                throw new OverloadedException(
                    _isFailing ? "the audit log, whose file cannot be written," : "the audit log's queue");
            }

            _pendingBytes += bytes;
            return bytes;
        }
    }

    /// <summary>Releases the space that was reserved for a change which was then refused.</summary>
    public void Release(long reservedBytes)
    {
        lock (_lock)
        {
            _pendingBytes -= reservedBytes;
        }
    }

    /// <summary>
    /// Queues a change's line, and completes once it is in the file, or earlier if the disk fails or stalls. Never
    /// throws.
    /// </summary>
    /// <param name="reservedBytes">From <see cref="Reserve"/>.</param>
    public async Task RecordAsync(AuditEvent change, long reservedBytes)
    {
        var line = change.ToLine(time.GetUtcNow());
        Task flushed;
        lock (_lock)
        {
            _queued.Write(line.Span);
            _pendingBytes += line.Length - reservedBytes;
            if (_flushed is null)
            {
                _flushed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                ThreadPool.UnsafeQueueUserWorkItem(static log => log.FlushAsJob(), this, preferLocal: false);
            }

            flushed = _flushed.Task;
        }

        await flushed.WaitAsync(WriteWaitMax, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>
    /// Queues an event for which no space was reserved. If a limit is reached, the event is dropped and only counted.
    /// </summary>
    public void Add(AuditEvent happened)
    {
        var line = happened.ToLine(time.GetUtcNow());
        lock (_lock)
        {
            var bytesMax = happened.IsRefusal ? QueuedBytesMaxForRefusals : QueuedBytesMaxForOthers;
            var fits = _queued.WrittenCount + line.Length <= bytesMax;
            if (fits && happened.IsRefusal)
            {
                _refusals++;
                fits = _refusals <= RefusalsPerIntervalMax;
            }

            if (!fits)
            {
                _dropped++;
                return;
            }

            _queued.Write(line.Span);
            _pendingBytes += line.Length;
        }
    }

    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            await Task.Delay(Interval, time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Flush();
            lock (_lock)
            {
                _refusals = 0;
            }
        }
    }

    /// <summary>
    /// Flushes for shutdown. From now on, lines that cannot be written to the file go to the node's log.
    /// </summary>
    public void Close()
    {
        _isClosed = true;
        Flush();
    }

    public void Flush()
    {
        using var writing = _fileLock.EnterScope();
        var isWritable = TryWriteBatch(); // Retry a failed batch first.
        TaskCompletionSource? flushed;
        lock (_lock)
        {
            flushed = _flushed;
            _flushed = null;
            if (isWritable && _dropped > 0)
            {
                var count = new AuditEvent(null, null, "audit", "dropped", $"{_dropped}").ToLine(time.GetUtcNow());
                _queued.Write(count.Span);
                _pendingBytes += count.Length;
                _dropped = 0;
            }

            if (isWritable && _queued.WrittenCount > 0)
            {
                _unwritten = _queued;
                _queued = new();
            }
        }

        if (isWritable)
        {
            _ = TryWriteBatch();
        }

        flushed?.SetResult();
    }

    private void FlushAsJob() => _ = jobs.RunOnceAsync(Job.AuditFlush, () =>
    {
        Flush();
        return Task.CompletedTask;
    });

    /// <returns>False if the batch is kept for another attempt.</returns>
    private bool TryWriteBatch()
    {
        if (_unwritten is not { } batch)
        {
            return true;
        }

        var problem = TryAppend(batch.WrittenSpan);
        if (problem is not null && !_isFailing)
        {
            logger.AuditFailed(problem);
        }

        _isFailing = problem is not null;
        if (_isFailing && !_isClosed)
        {
            return false;
        }

        if (_isFailing)
        {
            logger.AuditNotWritten(Encoding.UTF8.GetString(batch.WrittenSpan));
        }

        _unwritten = null;
        lock (_lock)
        {
            _pendingBytes -= batch.WrittenCount;
        }

        return true;
    }

    /// <returns>Null, or the reason for the failure.</returns>
    private string? TryAppend(ReadOnlySpan<byte> lines)
    {
        try
        {
            using var file = OwnerOnly.Open(path, FileMode.Append, FileAccess.Write, FileShare.Read | FileShare.Delete);
            var length = file.CanSeek ? file.Length : 0;
            try
            {
                file.Write(lines);
                return null;
            }
            catch (Exception) when (file.CanSeek && file.Length > length)
            {
                file.SetLength(length); // Undo a partial write to a full disk, or the retry would duplicate it.
                throw;
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentOutOfRangeException)
        {
            return e.Message; // ArgumentOutOfRangeException is how .NET reports a file size limit (EFBIG).
        }
    }
}
