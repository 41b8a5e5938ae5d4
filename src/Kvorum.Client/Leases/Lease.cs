using System.Globalization;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <summary>A lease that the client renews until it is disposed. Its keys are deleted when it ends.</summary>
/// <remarks>
/// Disposing it deletes its keys immediately. If the process fails or loses its connection to the cluster, they remain
/// for <see cref="Ttl"/> after the last renewal.
/// </remarks>
public sealed class Lease : IAsyncDisposable
{
    private const int RenewalsPerTtl = 3;

    /// <summary>The longest delay of a timer here, because .NET's timers allow at most 49 days.</summary>
    private static readonly TimeSpan WaitMax = TimeSpan.FromDays(1);

    /// <summary>The pause after a failed renewal.</summary>
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The longest time that a method of this class waits for the callbacks registered on <see cref="Lost"/>. The limit
    /// prevents a deadlock if a callback is itself waiting for that method to return.
    /// </summary>
    private static readonly TimeSpan CallbackWaitMax = TimeSpan.FromSeconds(1);

    private readonly RetryingInvoker _invoker;
    private readonly ClientLeases _leases;
    private readonly CancellationTokenSource _stop;
    private readonly CancellationTokenSource _lost = new();
    private readonly CancellationToken _replaced;
    private readonly CancellationTokenRegistration _onReplaced;
    private readonly ITimer _deadline;
    private readonly Task _renewing;
    private long _renewedAt;
    private int _isDisposed;
    private volatile Func<Task>? _onClosing;

    /// <summary>Whether <see cref="Lost"/> fired because the lease was released on purpose, rather than lost.</summary>
    private volatile bool _isReleased;

    internal Lease(RetryingInvoker invoker, ClientLeases leases, long id, TimeSpan ttl, long grantedAt)
    {
        _invoker = invoker;
        _leases = leases;
        Id = id;
        Ttl = ttl;
        _renewedAt = grantedAt;
        _replaced = invoker.History.LeasesEnded;
        Lost = _lost.Token;
        _onReplaced = _replaced.UnsafeRegister(_ => Lose("the cluster was restored or replaced"), null);
        _stop = CancellationTokenSource.CreateLinkedTokenSource(invoker.Closing);
        _deadline = invoker.Time.CreateTimer(
            static lease => ((Lease)lease!).OnDeadline(), this, Shorter(Left), Timeout.InfiniteTimeSpan);
        _renewing = RenewAsync(_stop.Token);
        invoker.Leases.Add(this);
    }

    /// <summary>The lease's id, for <see cref="PutOptions.LeaseId"/>.</summary>
    public long Id { get; }

    /// <summary>The granted time to live, in whole seconds. It may be longer than requested.</summary>
    public TimeSpan Ttl { get; }

    /// <summary>
    /// A token that is cancelled when the lease has ended or may have ended. The client measures the TTL on its own
    /// clock, from when it sent the last successful renewal. The token is therefore cancelled before the cluster
    /// deletes the lease's keys, even if the thread pool is busy. It is also cancelled when
    /// <see cref="KvorumClient.ClusterReplaced"/> is, because restoring a cluster can bring back deleted keys and
    /// remove others.
    /// </summary>
    public CancellationToken Lost { get; }

    /// <summary>A lower bound on the time that remains until the lease expires. It is never negative.</summary>
    public TimeSpan Left
    {
        get
        {
            var left = Ttl - _invoker.Time.GetElapsedTime(Volatile.Read(ref _renewedAt));
            return left > TimeSpan.Zero && !IsReplaced ? left : TimeSpan.Zero;
        }
    }

    /// <summary>Whether the cluster that granted the lease has been restored or replaced.</summary>
    internal bool IsReplaced => _replaced.IsCancellationRequested;

    /// <summary>
    /// The action to run when the client is disposed; null unless the lease belongs to a held lock or a reserved queue
    /// item.
    /// </summary>
    internal Func<Task>? OnClosing => _onClosing;

    /// <inheritdoc cref="LeaseOptions.IsIdle"/>
    internal Func<bool>? IsIdle { get; init; }

    /// <summary>Whether a lock, a leadership or a queue item is held with this lease.</summary>
    internal bool ProtectsWork => OnClosing is not null && IsIdle?.Invoke() is not true;

    internal bool IsDisposed => Volatile.Read(ref _isDisposed) != 0;

    private bool IsOver => IsDisposed || Lost.IsCancellationRequested;

    /// <summary>
    /// Fires <see cref="Lost"/>, and then revokes the lease, which deletes its keys. If the cluster is unreachable, the
    /// client keeps trying in the background; at the latest, the keys expire after <see cref="Ttl"/>.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
        {
            return;
        }

        _invoker.Leases.Remove(this);
        await _stop.CancelAsync().ConfigureAwait(false);
        await _renewing.ConfigureAwait(false);
        await _deadline.DisposeAsync().ConfigureAwait(false);
        _onReplaced.Unregister();
        _stop.Dispose();

        // Cancel the Lost token before revoking the lease. Once the lease is revoked, another process can acquire any
        // lock that was held with it.
        await AnnounceReleaseAsync().ConfigureAwait(false);
        if (_isReleased || IsReplaced)
        {
            await _leases.RevokeAsync(Id).ConfigureAwait(false);
        }
        else
        {
            // The lease was lost but may still exist. Revoke it in the background, because the cluster is probably
            // unreachable.
            _leases.Abandon(Id);
        }
    }

    public override string ToString() => Id.ToString("x", CultureInfo.InvariantCulture);

    /// <summary>
    /// Marks the lease as belonging to a held lock or a reserved queue item, and sets <see cref="OnClosing"/>.
    /// </summary>
    internal void Protect(Func<Task> onClosing) => _onClosing = onClosing;

    /// <summary>
    /// Cancels the <see cref="Lost"/> token because the lease is being released on purpose. Waits up to a second for
    /// the token's callbacks to finish.
    /// </summary>
    internal Task AnnounceReleaseAsync()
    {
        _isReleased |= !Lost.IsCancellationRequested;

        // The token source is never disposed, because callbacks may still be running after this wait.
        return WaitForCallbacksAsync(ReleaseAsync());
    }

    /// <summary>
    /// Cancels the <see cref="Lost"/> token before returning. The token's callbacks run on a separate thread, and this
    /// method does not wait for them.
    /// </summary>
    internal void Lose(string reason) => _ = StartLosingAsync(reason);

    /// <summary>
    /// Cancels the <see cref="Lost"/> token. Waits up to a second for its callbacks to finish and for tokens linked to
    /// it to be cancelled.
    /// </summary>
    internal Task LoseAsync(string reason) => WaitForCallbacksAsync(StartLosingAsync(reason));

    /// <summary>Cancels the <see cref="Lost"/> token, and runs its callbacks on the calling thread.</summary>
    internal void LoseOnThisThread(string reason)
    {
        if (IsOver)
        {
            return;
        }

        _invoker.Leases.Remove(this);
        _leases.Forget(Id); // Stop tracking the lease here, because its owner may never dispose it.
        _invoker.Logger.LeaseLost(ToString(), reason);
        try
        {
            _lost.Cancel();
        }
        catch (AggregateException e)
        {
            _invoker.Logger.CallbackFailed(e, ToString());
        }
    }

    /// <summary>Records a confirmed renewal, unless a renewal that was sent later has already been confirmed.</summary>
    /// <param name="askedAt">The time at which the renewal request was sent.</param>
    /// <returns>
    /// False if the response has less than the full time to live. etcd's <c>grpc-proxy</c> responds with the remaining
    /// time if it could not renew the lease.
    /// </returns>
    internal bool TryRecordRenewal(long askedAt, long ttlSeconds)
    {
        if (ttlSeconds < Ttl.TotalSeconds)
        {
            return false;
        }

        for (var known = Volatile.Read(ref _renewedAt); known < askedAt; known = Volatile.Read(ref _renewedAt))
        {
            Interlocked.CompareExchange(ref _renewedAt, askedAt, known);
        }

        return true;
    }

    private static TimeSpan Shorter(TimeSpan wait) => wait < WaitMax ? wait : WaitMax;

    private static async Task WaitForCallbacksAsync(Task callbacks) =>
        await callbacks.WaitAsync(CallbackWaitMax).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <returns>Completes when the callbacks have run.</returns>
    private Task StartLosingAsync(string reason)
    {
        if (IsOver)
        {
            return Task.CompletedTask;
        }

        var losing = Task.Factory.StartNew(
            () => LoseOnThisThread(reason), CancellationToken.None, TaskCreationOptions.LongRunning,
            TaskScheduler.Default);

        // Wait until the other thread has cancelled the Lost token. A slow callback cannot block this wait, because the
        // token counts as cancelled before its callbacks run.
        SpinWait.SpinUntil(() => IsOver || losing.IsCompleted);
        return losing;
    }

    private async Task ReleaseAsync()
    {
        try
        {
            await _lost.CancelAsync().ConfigureAwait(false);
        }
        catch (AggregateException e)
        {
            _invoker.Logger.CallbackFailed(e, ToString());
        }
    }

    private void OnDeadline()
    {
        if (Left > TimeSpan.Zero)
        {
            _deadline.Change(Shorter(Left), Timeout.InfiniteTimeSpan);
            return;
        }

        Lose("it was not renewed in time");
    }

    private async Task RenewAsync(CancellationToken stop)
    {
        BackgroundCalls.Begin();
        var pause = Shorter(Ttl / RenewalsPerTtl);
        while (!Lost.IsCancellationRequested)
        {
            await Task.Delay(pause, _invoker.Time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var left = Left;
            if (stop.IsCancellationRequested || left <= TimeSpan.Zero)
            {
                return; // If the lease has run out, the deadline timer cancels the Lost token.
            }

            pause = await RenewOnceAsync(left, stop).ConfigureAwait(false)
                ? Shorter(Ttl / RenewalsPerTtl)
                : RetryPause;
        }
    }

    /// <returns>
    /// True if the next renewal should wait for the normal interval: the lease was renewed, or access was denied. False
    /// if the renewal failed in another way.
    /// </returns>
    private async Task<bool> RenewOnceAsync(TimeSpan left, CancellationToken stop)
    {
        var asked = _invoker.Time.GetTimestamp();
        try
        {
            var response = await _invoker.RepeatableAsync(
                EtcdMethods.LeaseKeepAlive, new V3.LeaseKeepAliveRequest { ID = Id }, left, stop).ConfigureAwait(false);
            if (response.TTL <= 0)
            {
                Lose("it expired or was revoked");
                return false;
            }

            var isRenewed = TryRecordRenewal(asked, response.TTL);
            _deadline.Change(Shorter(Left), Timeout.InfiniteTimeSpan);
            return isRenewed;
        }
        catch (KvorumClientException e)
        {
            _invoker.Logger.RenewalFailed(ToString(), e.Message, Left);
            return e is KvorumRefusedException { IsAccessError: true };
        }
        catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
        {
            return false;
        }
    }
}
