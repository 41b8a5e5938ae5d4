namespace Kvorum.Harness.Bench;

/// <summary>Hands out work to a measurement's callers, and signals when to record results and when to stop.</summary>
internal sealed class LoadControl(BenchSettings settings)
{
    private long _begun;
    private volatile bool _isOver;
    private volatile bool _isMeasuring = settings.Total is not null;

    /// <summary>Whether calls that complete now are recorded.</summary>
    public bool IsMeasuring
    {
        get => _isMeasuring;
        set => _isMeasuring = value;
    }

    public bool IsOver => _isOver;

    /// <summary>The number of calls started, if the measurement has a fixed number of calls; otherwise 0.</summary>
    public long Begun => Interlocked.Read(ref _begun);

    /// <summary>Prevents further calls from starting.</summary>
    public void End() => _isOver = true;

    /// <summary>Chooses the key and operation of a caller's next call.</summary>
    /// <param name="isPut">Whether the call is a put, instead of the measurement's other operation.</param>
    /// <returns>False if the caller must stop.</returns>
    public bool TryNext(ref XorShiftRandom random, out int key, out bool isPut)
    {
        key = 0;
        isPut = false;
        if (_isOver)
        {
            return false;
        }

        if (settings.Total is { } total)
        {
            var number = Interlocked.Increment(ref _begun) - 1;
            if (number >= total)
            {
                return false;
            }

            key = (int)(number % settings.Keys);
        }

        key = settings.Operation is LoadOperation.Fill ? key : random.Next(settings.Keys);
        isPut = settings.Operation switch
        {
            LoadOperation.Put or LoadOperation.Fill => true,
            LoadOperation.Mixed => random.Next(5) == 0,
            _ => false,
        };
        return true;
    }
}

/// <summary>
/// A fast random generator (xorshift64*), seeded by the caller's number so that every run uses the same keys.
/// </summary>
internal struct XorShiftRandom(int caller)
{
    private ulong _state = ((ulong)caller + 1) * 0x9E3779B97F4A7C15;

    /// <summary>A number from 0 to <paramref name="count"/> - 1.</summary>
    public int Next(int count)
    {
        _state ^= _state >> 12;
        _state ^= _state << 25;
        _state ^= _state >> 27;
        return (int)((UInt128)(_state * 0x2545F4914F6CDD1D) * (uint)count >> 64);
    }
}
