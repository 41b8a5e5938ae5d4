namespace Kvorum.Simulator;

/// <summary>The parts of a run that concern quotas.</summary>
internal sealed partial class SimRun
{
    private void AddSpaceRules()
    {
        if (_settings.QuotaBytes > 0)
        {
            _observers.Add(new SpaceInvariants(_coverage));
        }

        if (_settings.QuotaChangesPerMinute > 0)
        {
            _observers.Add(new QuotaInvariants(_coverage));
        }
    }

    private void ScheduleQuotaChanges()
    {
        if (_settings.QuotaChangesPerMinute > 0)
        {
            new SimAdministrator(_world, _plan, _nodes, changesQuotas: true).ScheduleNext();
        }
    }

    private void CheckSpace()
    {
        if (_violation is null && !_isCut && _settings.QuotaBytes > 0)
        {
            RunUntil(_world.Now + (4 * SettleTime), () => Wrong() is null && AreReplicasEqual());
            if (Wrong() is { } problem)
            {
                Violate("S1", problem);
            }
        }

        string? Wrong() => SpaceInvariants.Check(
            [.. _nodes.Where(_roster.IsMember).Select(node => node.Process?.Kvorum.Status).OfType<Node.NodeStatus>()]);
    }
}
