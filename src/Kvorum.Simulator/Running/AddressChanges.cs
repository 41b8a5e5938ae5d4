using Kvorum.Node;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Simulates nodes moving to new peer addresses. A node moves either after the cluster has committed its new address,
/// or before. In the second case it can send messages, but receives none until an operator updates its address through
/// another member.
/// </summary>
internal sealed class AddressChanges(SimNode[] nodes, SimRoster roster, FaultDriver driver, CoverageCounters coverage)
{
    private readonly SortedDictionary<int, string> _planned = [];
    private readonly HashSet<int> _asked = [];
    private readonly HashSet<(int Place, string Address)> _noted = [];
    private int _moves;
    private int _asks;

    /// <summary>Returns the node's planned or current address, and records that an operator has used it.</summary>
    public string AddressOf(SimNode node)
    {
        var address = _planned.GetValueOrDefault(node.NodeSlot, node.Address);
        _noted.Add((node.NodeSlot, address));
        return address;
    }

    public void Plan(SimNode node, bool isMovedFirst)
    {
        _planned[node.NodeSlot] = $"p{node.NodeSlot}-{++_moves}";
        if (isMovedFirst)
        {
            coverage.ReachIf(Move(node), "members.moved.before.the.cluster.knew");
        }
    }

    /// <summary>
    /// For each node that is to move, requests an address update until the cluster has committed the new address, and
    /// then moves the node there.
    /// </summary>
    public void Tend(Operators operators)
    {
        foreach (var slot in _planned.Keys)
        {
            var node = nodes[slot - 1];
            if (!node.IsInUse || !roster.IsMember(node) || _asked.Contains(slot))
            {
                continue;
            }

            if (roster.Committed.Find(new NodeId((ulong)slot))?.PeerUrl != _planned[slot])
            {
                RequestUpdate(node, operators);
            }
            else if (node.Address != _planned[slot])
            {
                coverage.ReachIf(Move(node), "members.moved.where.the.cluster.knew");
            }
        }
    }

    /// <summary>
    /// Makes each node reachable at the address that the membership lists for it, whether or not its address change
    /// completed. If the membership lists no address, the node becomes reachable at every address that a simulated
    /// operator has used for it.
    /// </summary>
    public void Settle()
    {
        foreach (var node in nodes)
        {
            node.IsAlsoAt ??= address => IsLookedFor(node, address);
        }
    }

    private bool IsLookedFor(SimNode node, string address)
    {
        var known = roster.AddressesOf(node).ToArray();
        return known.Contains(address) || (known.Contains("") && _noted.Contains((node.NodeSlot, address)));
    }

    private void RequestUpdate(SimNode node, Operators operators)
    {
        var running = nodes.Where(other => other.Process is { IsOpen: true } && roster.IsMember(other)).ToArray();
        if (running.Length == 0)
        {
            return;
        }

        _asked.Add(node.NodeSlot);
        var address = new MemberAddress((ulong)node.NodeSlot, $"n{node.NodeSlot}", _planned[node.NodeSlot], []);
        var update = new MemberChange(MemberChangeKind.Update, address.Node, address);
        var asked = running[(node.NodeSlot - 1 + _asks++) % running.Length];
        operators.Change(asked, update, "move", _ => _asked.Remove(node.NodeSlot));
    }

    /// <summary>Restarts the node at its planned address. Returns false if it may not be stopped now.</summary>
    private bool Move(SimNode node)
    {
        if (!driver.MayEnd(node))
        {
            return false;
        }

        node.Address = _planned[node.NodeSlot];
        if (node.IsRunning)
        {
            node.Crash(null);
            node.Start();
        }

        return true;
    }
}
