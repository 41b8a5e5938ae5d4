using System.Buffers;
using System.Globalization;
using System.Text;

namespace Kvorum.Client;

/// <summary>One way to acquire one name, with DistributedLock's contract for timeouts and cancellation.</summary>
internal sealed record Admission
{
    /// <summary>Even when every byte is escaped, a full batch stays below the default request limit.</summary>
    private const int NameBytesMax = 1024;

    private readonly LockSession _session;
    private readonly string _kind;

    public Admission(LockSession session, string kind, string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (Encoding.UTF8.GetByteCount(name) is > NameBytesMax and var size)
        {
            throw new ArgumentException($"Name: expected at most {NameBytesMax} bytes, found {size}.", nameof(name));
        }

        _session = session;
        _kind = kind;
        Name = name;
        Prefix = $"{session.KeyPrefix}{kind}/{Escape(name)}/";
    }

    public string Name { get; }

    /// <summary>Of the keys of all holders and waiters.</summary>
    public string Prefix { get; }

    /// <summary>A ticket is admitted when fewer conflicting tickets than this are ahead of it.</summary>
    public int HoldersMax { get; init; } = 1;

    /// <summary>Readers do not conflict with each other.</summary>
    public bool IsReader { get; init; }

    public async Task<KvorumDistributedLockHandle> AcquireAsync(TimeSpan? timeout, CancellationToken cancel) =>
        await TryAcquireAsync(timeout ?? Timeout.InfiniteTimeSpan, cancel).ConfigureAwait(false)
        ?? throw new TimeoutException($"The {_kind} '{Name}' was not acquired within {timeout}.");

    public async Task<KvorumDistributedLockHandle?> TryAcquireAsync(TimeSpan timeout, CancellationToken cancel)
    {
        if ((long)timeout.TotalMilliseconds is < Timeout.Infinite or > int.MaxValue)
        {
            throw new ArgumentOutOfRangeException(
                nameof(timeout), $"Timeout: expected 0 to {int.MaxValue} ms or infinite, found {timeout}.");
        }

        cancel.ThrowIfCancellationRequested();
        var ticket = _session.Enqueue(this, isTimedOut: timeout == TimeSpan.Zero);
        using var timer = timeout == TimeSpan.Zero || timeout == Timeout.InfiniteTimeSpan
            ? null
            : new Timer(_ => _session.TimeOut(ticket), state: null, timeout, Timeout.InfiniteTimeSpan);
        var isAdmitted = false;
        try
        {
            isAdmitted = await ticket.Admitted.Task.WaitAsync(cancel).ConfigureAwait(false);
            return isAdmitted ? new KvorumDistributedLockHandle(_session, ticket) : null;
        }
        finally
        {
            if (!isAdmitted)
            {
                await _session.LeaveAsync(ticket).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Keeps a name within one path segment. UTF-8 would turn all lone surrogates into U+FFFD.</summary>
    private static string Escape(ReadOnlySpan<char> name)
    {
        var escaped = new StringBuilder(name.Length);
        for (int length; !name.IsEmpty; name = name[length..])
        {
            var isValid = Rune.DecodeFromUtf16(name, out _, out length) is OperationStatus.Done;
            _ = !isValid ? escaped.Append(CultureInfo.InvariantCulture, $"%u{(int)name[0]:X4}")
                : name[0] is '/' or '%' ? escaped.Append(CultureInfo.InvariantCulture, $"%{(int)name[0]:X2}")
                : escaped.Append(name[..length]);
        }

        return escaped.ToString();
    }
}
