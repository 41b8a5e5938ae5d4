using System.Buffers;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>
/// Appends JSON lines to a file in the background, so a slow or full disk never blocks a request. Events that do not
/// fit are counted in a later line. The file is reopened for each batch, so it can be rotated by renaming.
/// </summary>
internal sealed class AuditLog(string path, ILogger logger, TimeProvider time)
{
    private const int QueuedBytesMax = 4 << 20;
    private const int RefusalsPerBatchMax = 100;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private readonly Lock _fileLock = new();
    private ArrayBufferWriter<byte> _queued = new();
    private int _refusals;
    private long _dropped;
    private volatile bool _isFailing;

    public bool IsFailing => _isFailing;

    /// <exception cref="ArgumentException">The file cannot be written.</exception>
    public static AuditLog? Open(AuthOptions options, ILogger logger, TimeProvider time)
    {
        var log = options.AuditLogPath is { } typed
            ? new AuditLog(Path.GetFullPath(TypedPath.ResolveOption("--audit-log", typed)), logger, time)
            : null;
        return log?.TryAppend([]) is { } problem ? throw new ArgumentException($"--audit-log: {problem}") : log;
    }

    public void Add(AuditEvent happened)
    {
        var line = happened.ToLine(time.GetUtcNow());
        lock (_lock)
        {
            // Refusals need no credentials, so they must not crowd out the rest.
            if (_queued.WrittenCount + line.Length > QueuedBytesMax / (happened.IsRefusal ? 8 : 1)
                || (happened.IsRefusal && ++_refusals > RefusalsPerBatchMax))
            {
                _dropped++;
                return;
            }

            _queued.Write(line.Span);
        }
    }

    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            await Task.Delay(Interval, time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Flush();
        }
    }

    public void Flush()
    {
        using var writing = _fileLock.EnterScope();
        ArrayBufferWriter<byte> batch;
        long dropped;
        lock (_lock)
        {
            (batch, dropped) = (_queued, _dropped);
            (_queued, _dropped, _refusals) = (new(), 0, 0);
        }

        var events = dropped + batch.WrittenSpan.Count((byte)'\n');
        if (dropped > 0)
        {
            batch.Write(new AuditEvent(null, null, "audit", "dropped", $"{dropped}").ToLine(time.GetUtcNow()).Span);
        }

        var problem = events == 0 ? null : TryAppend(batch.WrittenSpan);
        if (problem is not null && !_isFailing)
        {
            logger.AuditFailed(problem);
        }

        lock (_lock)
        {
            _isFailing = problem is not null;
            _dropped += _isFailing ? events : 0;
        }
    }

    /// <returns>Null, or the reason for the failure.</returns>
    private string? TryAppend(ReadOnlySpan<byte> lines)
    {
        var options = new FileStreamOptions { Mode = FileMode.Append, Access = FileAccess.Write, BufferSize = 0 };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        try
        {
            using var file = new FileStream(path, options);
            file.Write(_isFailing ? "\n"u8 : []); // Ends a line that a full disk cut short.
            file.Write(lines);
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }
}
