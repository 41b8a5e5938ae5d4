using Kvorum.Kv;

namespace Kvorum.Simulator;

/// <summary>
/// Simulates operators who upgrade nodes, roll them back and finalize the upgrade, without coordinating with each
/// other.
/// </summary>
internal sealed class UpgradeFaults(SimWorld world, SimNode[] nodes, FaultDriver driver)
{
    public void Inject(Fault fault)
    {
        var first = fault.Nodes[0] - 1;
        SimNode[] inUse = [.. nodes.Skip(first).Concat(nodes.Take(first)).Where(node => node.IsInUse)];
        switch (fault.Kind)
        {
            case FaultKind.UpgradeNode when Array.Find(inUse, node => node.IsOldBuild) is { } old:
                Replace(old, isOld: false, fault.Duration);
                break;
            case FaultKind.RollBackNode:
                Replace(inUse[0], isOld: true, fault.Duration);
                break;
            case FaultKind.FinalizeUpgrade when TryFinalize(inUse[0]) && fault.Amount % 2 != 0:
                Replace(inUse[^1], isOld: true, fault.Duration);
                break;
            default:
                break;
        }
    }

    /// <summary>
    /// If finalization of the upgrade has begun, upgrades every node that still runs the old build, as an operator
    /// would.
    /// </summary>
    public void Heal()
    {
        if (Array.Exists(nodes, node => node.IsFenced))
        {
            Array.ForEach(nodes, node => Replace(node, isOld: false, downtime: 0));
        }
    }

    private bool TryFinalize(SimNode node)
    {
        if (node.IsOldBuild || node.PausedUntil > world.Now || node.Process is not { IsOpen: true } process
            || process.Kvorum.Status is not { HasQuorum: true, ClusterVersion: ClusterVersion.Initial })
        {
            return false;
        }

        var hasBegun = process.Kvorum.BeginFinalizing() is null;
        node.HasFinalized |= hasBegun;
        world.Injected.Add(hasBegun ? "upgrade.finalize.begun" : "upgrade.finalize.refused");
        return hasBegun;
    }

    private void Replace(SimNode node, bool isOld, long downtime)
    {
        if (node.IsOldBuild == isOld || (node.IsRunning && !driver.MayEnd(node)))
        {
            return;
        }

        if (node.IsRunning)
        {
            node.DownUntil = world.Now + downtime;
            node.Crash(keeps: null);
            driver.After(downtime, node.Start);
        }

        node.IsOldBuild = isOld;
    }
}
