namespace Kvorum.Testing;

/// <summary>A one-way network link between two nodes, with injectable faults. Thread-safe.</summary>
internal sealed class TestLink(int seed, int from, int to)
{
    private readonly Lock _lock = new();

    /// <summary>Each link has its own random generator, so that traffic on other links does not affect it.</summary>
    private readonly Random _chance = new(unchecked((seed * 397) ^ ((from * 31) + to)));

    private readonly HashSet<Passage> _passages = [];
    private LinkFaults _faults = LinkFaults.None;
    private bool _isCut;

    public bool IsOpen
    {
        get
        {
            lock (_lock)
            {
                return !_isCut;
            }
        }
    }

    public void Disturb(LinkFaults faults)
    {
        lock (_lock)
        {
            _faults = faults;
        }
    }

    /// <summary>Closes the open connections, and rejects new ones until <see cref="Mend"/> is called.</summary>
    public void Cut()
    {
        lock (_lock)
        {
            _isCut = true;
        }

        Disconnect();
    }

    /// <summary>Closes the open connections, without blocking new ones.</summary>
    public void Disconnect()
    {
        Passage[] passages;
        lock (_lock)
        {
            passages = [.. _passages];
        }

        foreach (var passage in passages)
        {
            passage.Close();
        }
    }

    public void Mend()
    {
        lock (_lock)
        {
            _isCut = false;
            _faults = LinkFaults.None;
        }
    }

    /// <returns>False when the link is cut.</returns>
    public bool TryEnter(Passage passage)
    {
        lock (_lock)
        {
            return !_isCut && _passages.Add(passage);
        }
    }

    public void Leave(Passage passage)
    {
        lock (_lock)
        {
            _passages.Remove(passage);
        }
    }

    /// <summary>
    /// Returns the next message's delay, or null if it is lost. It always draws two random numbers, so that a link's
    /// n-th message gets the same numbers in every run of a seed.
    /// </summary>
    public TimeSpan? Draw()
    {
        lock (_lock)
        {
            var loss = _chance.NextDouble();
            var delay = _chance.NextDouble();
            return loss < _faults.LossRate
                ? null
                : _faults.DelayMin + ((_faults.DelayMax - _faults.DelayMin) * delay);
        }
    }
}
