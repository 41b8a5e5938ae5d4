namespace Kvorum.Harness.Bench;

/// <summary>Tells the callers of one measurement whether to go on, and whether what they do counts.</summary>
internal sealed class Stage(BenchSettings settings)
{
    private long _begun;
    private volatile bool _isOver;
    private volatile bool _isMeasuring = settings.Total is not null;

    /// <summary>Calls that end now count.</summary>
    public bool IsMeasuring
    {
        get => _isMeasuring;
        set => _isMeasuring = value;
    }

    public bool IsOver => _isOver;

    /// <summary>Calls begun so far where their number is what ends it; else 0.</summary>
    public long Begun => Interlocked.Read(ref _begun);

    /// <summary>No call begins any more.</summary>
    public void End() => _isOver = true;

    /// <summary>Says what a caller does next.</summary>
    /// <param name="isPut">Otherwise it is what else the measurement consists of.</param>
    /// <returns>False when it has nothing more to do.</returns>
    public bool TryNext(ref Chance chance, out int key, out bool isPut)
    {
        (key, isPut) = (0, false);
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

        key = settings.Operation is LoadOperation.Fill ? key : chance.Next(settings.Keys);
        isPut = settings.Operation switch
        {
            LoadOperation.Put or LoadOperation.Fill => true,
            LoadOperation.Mixed => chance.Next(5) == 0,
            _ => false,
        };
        return true;
    }
}

/// <summary>xorshift64*: fast, and the same keys in every run.</summary>
internal struct Chance(int caller)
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
