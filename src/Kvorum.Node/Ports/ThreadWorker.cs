namespace Kvorum.Node;

/// <summary>
/// A worker of the <see cref="ThreadExecutor"/>. Each call of its work function is a turn. A pending turn is run by
/// whichever thread claims it first: the worker's own, a lent thread or a pool thread.
/// </summary>
/// <param name="supervise">Called before each turn on the thread of a periodic worker.</param>
#pragma warning disable CA1001 // The event has no unmanaged resource unless its wait handle is requested.
internal sealed class ThreadWorker(string name, Action turn, TimeSpan? every, Action supervise)
    : IWorker, IThreadPoolWorkItem
#pragma warning restore CA1001
{
    private const int Pending = 1;
    private const int Running = 2;

    /// <summary>
    /// A worker may run on another thread only while its recent turns took less than this. Longer turns indicate load
    /// or a slow disk, and are better run in parallel on the worker's own thread.
    /// </summary>
    private static readonly TimeSpan ShortTurn = TimeSpan.FromMilliseconds(1);

    /// <summary>
    /// If a worker occupies a borrowed thread for longer than this, a new thread takes over that thread's own work.
    /// </summary>
    private static readonly TimeSpan BlockedTurn = TimeSpan.FromMilliseconds(25);

    /// <summary>The number of periods without a wake-up after which a periodic worker slows down.</summary>
    private const int IdlePeriods = 50;

    /// <summary>
    /// The factor by which an idle worker's period grows. It is low enough that <see cref="TickClock"/> loses no ticks.
    /// </summary>
    private const double IdleFactor = TickClock.TicksMax - 0.5;

    private readonly ManualResetEventSlim _event = new(false, spinCount: 0);
    private readonly Lock _turning = new();
    private volatile ThreadLoan? _loan;
    private volatile bool _isStopped;
    private long _begunAt;

    /// <summary>
    /// A decaying maximum of the turns' durations: the last duration, or half of the previous value if that is more.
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

    /// <summary>Wakes the worker's own thread, so that it runs the pending turn.</summary>
    public void Signal()
    {
        if (Interlocked.Exchange(ref _isSignaled, 1) == 0)
        {
            _event.Set();
        }
    }

    /// <summary>Runs the pending turn, unless another thread has claimed it.</summary>
    /// <param name="loan">The calling thread's loan, if that thread has other work of its own.</param>
    /// <returns>Whether the worker was woken during the turn. The caller must then schedule the next turn.</returns>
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
    /// Starts a replacement for a borrowed thread that this worker has blocked for too long. If this worker is still
    /// waiting to run, also wakes its own thread, since the thread that was to run it may be blocked.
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

    /// <returns>False if a turn is running. The thread that runs it then schedules the next turn.</returns>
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
            // Use a timed wait, because a timer would also wake a pool thread.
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
