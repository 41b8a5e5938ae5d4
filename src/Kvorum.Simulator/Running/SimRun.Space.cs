namespace Kvorum.Simulator;

/// <summary>The end of a run with quotas.</summary>
internal sealed partial class SimRun
{
    private void CheckSpace()
    {
        if (_violation is null && !_isCut && _settings.QuotaBytes > 0)
        {
            RunUntil(_world.Now + (4 * SettleTime), () => Wrong() is null && AreReplicasEqual());
            if (Wrong() is { } wrong)
            {
                Violate("S1", wrong);
            }
        }

        string? Wrong() => SpaceRules.Check(
            [.. _nodes.Where(_roster.IsMember).Select(node => node.Process?.Kvorum.Status).OfType<Node.NodeStatus>()]);
    }
}
