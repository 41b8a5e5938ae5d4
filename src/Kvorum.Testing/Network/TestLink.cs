namespace Kvorum.Testing;

/// <summary>A one-way network link between two nodes, with injectable faults. Thread-safe.</summary>
internal sealed class TestLink(int seed, int from, int to)
{
    private readonly Lock _lock = new();

    /// <summary>Each link has its own random generator, so that traffic on other links does not affect it.</summary>
    private readonly Random _random = new(unchecked((seed * 397) ^ ((from * 31) + to)));

    private readonly HashSet<ProxiedConnection> _connections = [];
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

    /// <summary>Closes the open connections, and rejects new ones until <see cref="Heal"/> is called.</summary>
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
        ProxiedConnection[] connections;
        lock (_lock)
        {
            connections = [.. _connections];
        }

        foreach (var connection in connections)
        {
            connection.Close();
        }
    }

    public void Heal()
    {
        lock (_lock)
        {
            _isCut = false;
            _faults = LinkFaults.None;
        }
    }

    /// <returns>False when the link is cut.</returns>
    public bool TryEnter(ProxiedConnection connection)
    {
        lock (_lock)
        {
            if (_isCut)
            {
                return false;
            }

            return _connections.Add(connection);
        }
    }

    public void Leave(ProxiedConnection connection)
    {
        lock (_lock)
        {
            _connections.Remove(connection);
        }
    }

    /// <summary>
    /// Returns the next message's delay, or null if it is lost. It always draws two random numbers, so that a link's
    /// n-th message gets the same numbers in every run of a seed.
    /// </summary>
    public TimeSpan? NextDelay()
    {
        lock (_lock)
        {
            var loss = _random.NextDouble();
            var delay = _random.NextDouble();
            return loss < _faults.LossRate
                ? null
                : _faults.DelayMin + ((_faults.DelayMax - _faults.DelayMin) * delay);
        }
    }
}
