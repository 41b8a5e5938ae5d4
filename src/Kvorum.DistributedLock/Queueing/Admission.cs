using System.Buffers;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using Medallion.Threading;

namespace Kvorum.Client;

/// <summary>
/// Acquires a named lock, semaphore, read lock or write lock, with the DistributedLock library's semantics for timeouts
/// and cancellation.
/// </summary>
internal sealed record Admission
{
    /// <summary>
    /// Longer lock names are hashed, so that a full batch of lock operations stays below a node's default request size
    /// limit.
    /// </summary>
    private const int NameBytesMax = 1024;

    /// <summary>
    /// How long an acquisition still waits for the cluster's response after its timeout or cancellation.
    /// </summary>
    private const int GraceMs = 1000;

    private readonly LockSession _session;
    private readonly string _kind;

    public Admission(LockSession session, string kind, string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        _session = session;
        _kind = kind;
        Name = name;
        var segment = Encoding.UTF8.GetByteCount(name) <= NameBytesMax
            ? Escape(name)
            : $"%h{Convert.ToHexString(SHA256.HashData(MemoryMarshal.AsBytes(name.AsSpan())))}";
        Prefix = $"{session.KeyPrefix}{kind}/{segment}/";
    }

    public string Name { get; }

    /// <summary>The common prefix of the keys of all holders and waiters.</summary>
    public string Prefix { get; }

    /// <summary>
    /// The maximum number of concurrent holders. A request is granted when fewer than this many conflicting requests
    /// are ahead of it in the queue.
    /// </summary>
    public int HoldersMax { get; init; } = 1;

    /// <summary>Whether this acquires a read lock, which does not conflict with other read locks.</summary>
    public bool IsReader { get; init; }

    /// <summary>Builds the value of a holder's or waiter's key, which identifies its process to operators.</summary>
    public Bytes Claim() => LockClaim.Of(_kind, HoldersMax, TimeProvider.System.GetUtcNow());

    public KvorumDistributedLockHandle? TryAcquire(TimeSpan timeout, CancellationToken cancellationToken) =>
        RunAsync(MillisecondsOf(timeout), isBlocking: true, cancellationToken).GetAwaiter().GetResult();

    public KvorumDistributedLockHandle Acquire(TimeSpan? timeout, CancellationToken cancellationToken) =>
        TryAcquire(timeout ?? Timeout.InfiniteTimeSpan, cancellationToken) ?? throw TimedOut(timeout);

    /// <summary>
    /// Starts an acquisition. An invalid timeout throws synchronously; other errors surface through the task.
    /// </summary>
    public Task<KvorumDistributedLockHandle?> TryAcquireAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        RunAsync(MillisecondsOf(timeout), isBlocking: false, cancellationToken);

    /// <inheritdoc cref="TryAcquireAsync"/>
    public Task<KvorumDistributedLockHandle> AcquireAsync(TimeSpan? timeout, CancellationToken cancellationToken)
    {
        return RequireAsync(TryAcquireAsync(timeout ?? Timeout.InfiniteTimeSpan, cancellationToken));

        async Task<KvorumDistributedLockHandle> RequireAsync(Task<KvorumDistributedLockHandle?> attempt) =>
            await attempt.ConfigureAwait(false) ?? throw TimedOut(timeout);
    }

    public static async ValueTask<IDistributedSynchronizationHandle?> AsOptionalAsync(
        ValueTask<KvorumDistributedLockHandle?> acquisition) => await acquisition.ConfigureAwait(false);

    public static async ValueTask<IDistributedSynchronizationHandle> AsRequiredAsync(
        ValueTask<KvorumDistributedLockHandle> acquisition) => await acquisition.ConfigureAwait(false);

    private static int MillisecondsOf(TimeSpan timeout) =>
        (long)timeout.TotalMilliseconds is >= Timeout.Infinite and <= int.MaxValue and var milliseconds
            ? (int)milliseconds
            : throw new ArgumentOutOfRangeException(
                nameof(timeout), $"Timeout: expected 0 to {int.MaxValue} ms or infinite, found {timeout}.");

    /// <param name="isBlocking">
    /// Whether to block the calling thread, so that the timeout does not depend on the thread pool.
    /// </param>
    /// <returns>Whether the task has completed.</returns>
    private static async ValueTask<bool> WaitAsync(
        Task task, int milliseconds, bool isBlocking, CancellationToken cancellationToken)
    {
        if (isBlocking)
        {
            return Task.WaitAny([task], milliseconds, cancellationToken) == 0;
        }

        await task.WaitAsync(TimeSpan.FromMilliseconds(milliseconds), cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        return task.IsCompleted;
    }

    private TimeoutException TimedOut(TimeSpan? timeout) =>
        new($"The {_kind} '{Name}' was not acquired within {timeout}.");

    private async Task<KvorumDistributedLockHandle?> RunAsync(
        int timeoutMs, bool isBlocking, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        using var span = LockSpans.Start(_kind);
        var ticket = _session.Enqueue(this, isTimedOut: timeoutMs == 0);
        var admitted = ticket.Admitted.Task;
        var isAdmitted = false;
        var graceMs = GraceMs;
        try
        {
            // A timeout of zero means "try once". Wait for that attempt without a limit here, because the Kvorum
            // client's own timeout already applies to it.
            if (!await WaitAsync(admitted, timeoutMs == 0 ? Timeout.Infinite : timeoutMs, isBlocking, cancellationToken)
                .ConfigureAwait(false))
            {
                _session.TimeOut(ticket);
                var since = TimeProvider.System.GetTimestamp();
                if (!await WaitAsync(admitted, GraceMs, isBlocking, cancellationToken).ConfigureAwait(false))
                {
                    _session.GiveUp(ticket);
                }

                graceMs = (int)Math.Max(0, GraceMs - TimeProvider.System.GetElapsedTime(since).TotalMilliseconds);
            }

            isAdmitted = await admitted.ConfigureAwait(false);
            span?.SetOutcome(isAdmitted);
            return isAdmitted ? new KvorumDistributedLockHandle(_session, ticket) : null;
        }
        catch (Exception e)
        {
            span?.SetError(e);
            graceMs = e is KvorumUnavailableException ? 0 : graceMs;
            throw;
        }
        finally
        {
            if (!isAdmitted)
            {
                // Wait for the waiter's key to be deleted, but only for the grace period. After that, the session
                // deletes it in the background.
                await WaitAsync(_session.LeaveAsync(ticket), graceMs, isBlocking, CancellationToken.None)
                    .ConfigureAwait(false);
                _ = admitted.Exception; // Observe a failure that raced with the cancellation.
            }
        }
    }

    /// <summary>
    /// Percent-encodes a name as one path segment. Unpaired surrogates are escaped too, because UTF-8 would map them
    /// all to U+FFFD.
    /// </summary>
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
