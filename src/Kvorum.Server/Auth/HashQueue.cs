namespace Kvorum.Server.Auth;

/// <summary>
/// Runs password hashing outside the thread pool, on a quarter of the cores. Each client address is assigned to one of
/// several queues, called lanes, which are served round-robin. A burst of logins from one address therefore delays
/// neither other requests nor other clients' logins.
/// </summary>
#pragma warning disable CA1001 // A semaphore holds no handle unless one is requested.
internal sealed class HashQueue
#pragma warning restore CA1001
{
    private const int Lanes = 256;
    private const int WaitingPerLaneMax = 128;
    private const int WaitingMax = 512;

    private readonly SemaphoreSlim _threads = new(Math.Max(1, Environment.ProcessorCount / 4));
    private readonly SemaphoreSlim[] _lanes = [.. Enumerable.Range(0, Lanes).Select(_ => new SemaphoreSlim(1))];
    private readonly int[] _waitingInLane = new int[Lanes];
    private int _waiting;

    /// <summary>
    /// Whether the queue that serves this client address is full. Addresses are divided among several queues, called
    /// lanes. An empty lane accepts one request even if the limit for all lanes together has been reached.
    /// </summary>
    private bool IsFull(uint source) => Volatile.Read(ref _waitingInLane[source % Lanes])
        >= (Volatile.Read(ref _waiting) < WaitingMax ? WaitingPerLaneMax : 1);

    /// <exception cref="CallerRefusedException">Too many requests are waiting.</exception>
    public async Task<T> RunAsync<T>(uint source, Func<T> hash)
    {
        var lane = IsFull(source) ? throw new CallerRefusedException(Refusal.TooManyLogins) : source % Lanes;
        Interlocked.Increment(ref _waiting);
        Interlocked.Increment(ref _waitingInLane[lane]);
        await _lanes[lane].WaitAsync().ConfigureAwait(false);
        await _threads.WaitAsync().ConfigureAwait(false);
        try
        {
            return await Task.Factory.StartNew(
                hash, CancellationToken.None,
                TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously,
                TaskScheduler.Default).ConfigureAwait(false);
        }
        finally
        {
            _threads.Release();
            _lanes[lane].Release();
            Interlocked.Decrement(ref _waitingInLane[lane]);
            Interlocked.Decrement(ref _waiting);
        }
    }
}
