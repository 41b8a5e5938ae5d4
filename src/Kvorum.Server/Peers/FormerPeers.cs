using Kvorum.Server.Security;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Peers;

/// <summary>
/// Remembers the peers removed since this process started, so that a rejection can name the node and explain why.
/// </summary>
internal sealed class FormerPeers(TimeProvider time)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<ulong, (string Name, LogThrottle Refusals)> _peers = [];
    private readonly Queue<ulong> _oldest = new();

    public void Remember(ulong node, string name)
    {
        lock (_lock)
        {
            if (_peers.TryAdd(node, (name, new LogThrottle(time))))
            {
                _oldest.Enqueue(node);
            }

            if (_oldest.Count > PeerLimits.FormerPeersMax)
            {
                _peers.Remove(_oldest.Dequeue());
            }
        }
    }

    /// <summary>
    /// Removes a node from the list of former peers. Called when the node's removal was rolled back, so that it is a
    /// peer again.
    /// </summary>
    public void Forget(ulong node)
    {
        lock (_lock)
        {
            if (_peers.Remove(node))
            {
                var rest = _oldest.Where(other => other != node).ToArray();
                _oldest.Clear();
                foreach (var other in rest)
                {
                    _oldest.Enqueue(other);
                }
            }
        }
    }

    /// <summary>Returns the rejection message for a former peer; null for any other node.</summary>
    public string? WhyRemoved(ulong node)
    {
        lock (_lock)
        {
            return _peers.TryGetValue(node, out var former)
                ? $"node {former.Name} (id {node:x16}) was removed from this cluster; to add it again as a new member, "
                    + "delete its data directory and start it with --join (--auto-join does both)"
                : null;
        }
    }

    /// <summary>Returns the log throttle for a former peer's rejections; null for any other node.</summary>
    public LogThrottle? RefusalsOf(ulong node)
    {
        lock (_lock)
        {
            return _peers.TryGetValue(node, out var former) ? former.Refusals : null;
        }
    }
}
