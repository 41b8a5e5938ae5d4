namespace Kvorum.Node;

/// <summary>A worker of the <see cref="ThreadExecutor"/>. Whichever thread claims a pending turn runs it.</summary>
/// <param name="supervise">Called before each turn on the thread of a periodic worker.</param>
#pragma warning disable CA1001 // The event holds nothing outside the heap as long as no wait handle is asked for.
internal sealed class ThreadWorker(string name, Action turn, TimeSpan? every, Action supervise)
    : IWorker, IThreadPoolWorkItem
#pragma warning restore CA1001
{
    private const int Pending = 1;
    private const int Running = 2;

    /// <summary>Longer turns mean load or a slow disk. They get the worker's own thread, and run in parallel.</summary>
    private static readonly TimeSpan ShortTurn = TimeSpan.FromMilliseconds(1);

    /// <summary>A lent thread that spends longer in one turn is replaced.</summary>
    private static readonly TimeSpan BlockedTurn = TimeSpan.FromMilliseconds(25);

    /// <summary>After so many periods without a wake, a periodic worker's periods are longer.</summary>
    private const int IdlePeriods = 50;

    /// <summary>Within what <see cref="TickClock"/> catches up with.</summary>
    private const double IdleFactor = TickClock.TicksMax - 0.5;

    private readonly ManualResetEventSlim _event = new(false, spinCount: 0);
    private readonly Lock _turning = new();
    private volatile ThreadLoan? _loan;
    private volatile bool _isStopped;
    private long _begunAt;

    /// <summary>The duration of the last turn, or half of the previous value if that is more.</summary>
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

    /// <summary>Lets the worker's own thread take the pending turn.</summary>
    public void Signal()
    {
        if (Interlocked.Exchange(ref _isSignaled, 1) == 0)
        {
            _event.Set();
        }
    }

    /// <summary>Runs the pending turn, unless another thread has claimed it.</summary>
    /// <param name="loan">The calling thread, if it has other duties.</param>
    /// <returns>Whether a wake came during the turn; the caller must then arrange the next one.</returns>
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

    /// <summary>Keeps a blocked turn from holding up its thread's other duties, or turns queued behind it.</summary>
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

    /// <returns>False if a turn is running; its thread then arranges the next one.</returns>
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
            // A timed wait, because a timer would wake a pool thread as well.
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
