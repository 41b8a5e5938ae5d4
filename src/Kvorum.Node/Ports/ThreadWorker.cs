namespace Kvorum.Node;

/// <summary>
/// A worker of the <see cref="ThreadExecutor"/>. After a wake-up, its work function (<c>turn</c>) is called by
/// whichever thread claims the call first: the worker's dedicated thread, a thread that another component has offered
/// through a <c>ThreadLoan</c>, or a thread pool thread.
/// </summary>
/// <param name="supervise">
/// If the worker is periodic, its dedicated thread calls this before each call of the work function.
/// </param>
#pragma warning disable CA1001 // The event has no unmanaged resource unless its wait handle is requested.
internal sealed class ThreadWorker(string name, Action turn, TimeSpan? every, Action supervise)
    : IWorker, IThreadPoolWorkItem
#pragma warning restore CA1001
{
    private const int Pending = 1;
    private const int Running = 2;

    /// <summary>
    /// The worker may run on a thread other than its dedicated thread only while the recent calls of its work function
    /// took less than this. Longer calls indicate high load or a slow disk, and it is then better for the worker to run
    /// in parallel on its dedicated thread.
    /// </summary>
    private static readonly TimeSpan ShortTurn = TimeSpan.FromMilliseconds(1);

    /// <summary>
    /// The time for which the work function may block a thread that it borrowed from another component. After that, a
    /// new thread is started to do that component's work.
    /// </summary>
    private static readonly TimeSpan BlockedTurn = TimeSpan.FromMilliseconds(25);

    /// <summary>
    /// The number of timer periods without an explicit wake-up after which a periodic worker counts as idle and
    /// lengthens its period.
    /// </summary>
    private const int IdlePeriods = 50;

    /// <summary>
    /// The factor by which a periodic worker's timer period is multiplied while the worker is idle. It is small enough
    /// that <see cref="TickClock"/> can still deliver every tick that elapsed during one period.
    /// </summary>
    private const double IdleFactor = TickClock.TicksMax - 0.5;

    private readonly ManualResetEventSlim _event = new(false, spinCount: 0);
    private readonly Lock _turning = new();
    private volatile ThreadLoan? _loan;
    private volatile bool _isStopped;
    private long _begunAt;

    /// <summary>
    /// The recent peak duration of the work function. After each call it becomes the greater of that call's duration
    /// and half its own previous value.
    /// </summary>
    private long _recentTicks;
    private int _state;
    private int _isSignaled;
    private int _isQueued;
    private int _quietPeriods;

    public bool IsStopped => _isStopped;

    private bool IsShort => Volatile.Read(ref _recentTicks) < ShortTurn.Ticks;

    public void StartThread() => new Thread(Run) { Name = name, IsBackground = true }.UnsafeStart();

    public void Wake()
    {
        if (MarkPending())
        {
            Signal();
        }
    }

    public void Wake(Handoff handoff)
    {
        if (handoff is Handoff.AfterCallers)
        {
            if (Interlocked.Exchange(ref _isQueued, 1) == 0)
            {
                ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
            }
        }
        else if (MarkPending())
        {
            if (IsShort && ThreadLoan.Current is { } loan)
            {
                loan.Add(this);
            }
            else
            {
                Signal();
            }
        }
    }

    public void Stop()
    {
        _isStopped = true;
        Signal();
        _turning.Enter();
        _turning.Exit();
    }

    /// <summary>Wakes the worker's dedicated thread, so that it makes the pending call of the work function.</summary>
    public void Signal()
    {
        if (Interlocked.Exchange(ref _isSignaled, 1) == 0)
        {
            _event.Set();
        }
    }

    /// <summary>Makes the pending call of the work function, unless another thread has already claimed it.</summary>
    /// <param name="loan">
    /// Set if the calling thread is borrowed from another component, whose work must continue on a new thread if this
    /// call blocks; otherwise null.
    /// </param>
    /// <returns>
    /// Whether the worker was woken again during the call. The caller must then schedule the next call.
    /// </returns>
    public bool RunPending(ThreadLoan? loan)
    {
        if (Interlocked.CompareExchange(ref _state, Running, Pending) != Pending)
        {
            return false;
        }

        lock (_turning)
        {
            if (!_isStopped)
            {
                _begunAt = TimeProvider.System.GetTimestamp();
                _loan = loan;
                turn();
                _loan = null;
                _recentTicks = Math.Max(TimeProvider.System.GetElapsedTime(_begunAt).Ticks, _recentTicks / 2);
            }
        }

        return (Interlocked.And(ref _state, ~Running) & Pending) != 0;
    }

    /// <summary>
    /// Recovers from blocked threads. If this worker is running on a thread borrowed from another component and has
    /// blocked it for too long, starts a replacement thread for that component. If this worker is not periodic and has
    /// been woken but has not started to run, wakes its dedicated thread, because the thread that should have run it
    /// may be blocked.
    /// </summary>
    public void Supervise()
    {
        if (_loan is { } loan && TimeProvider.System.GetElapsedTime(Volatile.Read(ref _begunAt)) > BlockedTurn)
        {
            loan.Replace();
        }

        if (every is null && Volatile.Read(ref _state) == Pending)
        {
            Signal();
        }
    }

    void IThreadPoolWorkItem.Execute()
    {
        Interlocked.Exchange(ref _isQueued, 0);
        if (MarkPending() && (!IsShort || RunPending(loan: null)))
        {
            Signal();
        }
    }

    /// <summary>Records that the work function must run again.</summary>
    /// <returns>
    /// False if the work function is running. The thread that is running it then schedules the next call.
    /// </returns>
    private bool MarkPending()
    {
        _quietPeriods = 0;
        return (Interlocked.Or(ref _state, Pending) & Running) == 0;
    }

    private void Run()
    {
        using var loan = every is null ? new ThreadLoan(StartThread) : null;
        while (!_isStopped)
        {
            // Wait with a timeout instead of using a timer, because a timer would also wake a thread pool thread.
            _event.Wait((_quietPeriods < IdlePeriods ? every : every * IdleFactor) ?? Timeout.InfiniteTimeSpan);
            _event.Reset();
            Interlocked.Exchange(ref _isSignaled, 0);
            if (every is not null)
            {
                supervise();
                _quietPeriods = Math.Min(_quietPeriods + 1, IdlePeriods);
                Interlocked.Or(ref _state, Pending);
            }

            if (RunPending(loan: null))
            {
                Signal();
            }

            if (loan?.RunWorkers() is false)
            {
                return;
            }
        }
    }
}
