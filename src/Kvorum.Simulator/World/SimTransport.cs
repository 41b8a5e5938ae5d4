using Kvorum.Node;

namespace Kvorum.Simulator;

/// <summary>One process's <see cref="ITransport"/> on the simulated network.</summary>
internal sealed class SimTransport(SimProcess process, SimNetwork network) : ITransport
{
    private PeerGate? _gate;
    private readonly SortedDictionary<int, string> _addresses = [];
    private IReadOnlyList<ulong>? _peers;

    public PeerGate Gate => _gate ?? throw new InvalidOperationException("The transport was not started.");

    public bool IsStopped { get; private set; }

    /// <summary>The peers for which a dial loop is already running.</summary>
    public HashSet<int> Dialled { get; } = [];

    private IReadOnlyList<ulong> Contacts => [.. process.Node.Contacts.Select(contact => contact.Node)];

    public bool IsPeer(int slot) => _peers is null || _peers.Contains((ulong)slot);

    /// <summary>
    /// The address that this process dials for a peer: from the latest membership, or else from its settings.
    /// </summary>
    public string AddressOf(int slot) => _addresses.TryGetValue(slot, out var address)
        ? address
        : process.Node.Contacts.FirstOrDefault(contact => contact.Node == (ulong)slot)?.PeerUrl ?? "";

    public void Send(ulong peer, ReadOnlySpan<byte> frame)
    {
        if (!process.IsAlive || IsStopped)
        {
            return;
        }

        network.Send(process, peer, frame);
        if (process.FramesUntilCrash <= 0)
        {
            return;
        }

        process.FramesUntilCrash--;
        if (process.FramesUntilCrash == 0)
        {
            process.World.Injected.Add("crash.after.send");
            process.Node.DownUntil = process.World.Now + process.Node.DownAfterCrash;
            process.Node.Crash((CrashKeeps)process.Settings.CrashKeeps);
        }
    }

    public void Reset(ulong peer)
    {
        // There is nothing to reset, because callers must already tolerate frames that are late, duplicated or lost.
    }

    public void Start(PeerGate gate)
    {
        _gate = gate;
        process.Transport = this;
        network.ProcessBegan(process, gate, _peers ?? Contacts);
    }

    public void SetPeers(IReadOnlyList<MemberAddress> peers)
    {
        var before = _peers;
        _peers = [.. peers.Select(peer => peer.Node)];
        Follow(peers);
        if (_gate is { } gate && process.IsAlive)
        {
            network.ProcessBegan(process, gate, [.. _peers.Except(before ?? Contacts)]);
            foreach (var gone in (before ?? Contacts).Except(_peers))
            {
                if ((int)gone != process.NodeSlot)
                {
                    network.Close(process, (int)gone);
                }
            }
        }
    }

    public ValueTask StopAsync()
    {
        IsStopped = true;
        return ValueTask.CompletedTask;
    }

    /// <summary>
    /// Updates the peers' addresses, and redials those that changed. An empty address falls back to the settings.
    /// </summary>
    private void Follow(IReadOnlyList<MemberAddress> peers)
    {
        foreach (var gone in _addresses.Keys.Where(slot => !IsPeer(slot)).ToArray())
        {
            _addresses.Remove(gone);
        }

        foreach (var peer in peers)
        {
            var slot = (int)peer.Node;
            var before = AddressOf(slot);
            _addresses.Remove(slot);
            if (peer.PeerUrl.Length > 0)
            {
                _addresses.Add(slot, peer.PeerUrl);
            }

            if (AddressOf(slot) != before)
            {
                network.DialAnew(process, slot);
            }
        }
    }
}
