namespace Kvorum.Simulator;

/// <summary>Injects process crashes, pauses and restarts, and clock faults.</summary>
internal sealed class ProcessFaults(SimWorld world, SimSettings settings, SimNode[] nodes, FaultDriver driver)
{
    private const int WallJumpSeconds = 100_000;

    private CrashKeeps Keeps => (CrashKeeps)settings.CrashKeeps;

    public void Inject(Fault fault)
    {
        var node = nodes[fault.Nodes[0] - 1];
        switch (fault.Kind)
        {
            case FaultKind.Crash:
                End(node, fault.Duration, fault.Amount % 2 == 0 ? null : Keeps);
                break;
            case FaultKind.CrashAtDiskOperation:
                Arm(node, fault);
                break;
            case FaultKind.CrashAfterSend:
                Arm(node, fault);
                break;
            case FaultKind.KillThenPowerLoss:
                PlanKill(node, fault);
                break;
            case FaultKind.Pause:
                Pause(node, fault);
                break;
            case FaultKind.Starve:
                Starve(node, world.Now + fault.Duration, Math.Max(1_000, fault.Amount));
                break;
            case FaultKind.SlowApply:
                foreach (var slow in fault.Amount % 2 == 0 ? [node] : nodes)
                {
                    slow.Speed.SlowApply = (fault.Amount, Math.Min(world.Now + fault.Duration, settings.SafetyPhase));
                }

                break;
            case FaultKind.RestartLoop:
                Loop(node, world.Now + fault.Duration, Math.Max(1_000, fault.Amount), RngOf(fault));
                break;
            case FaultKind.PowerLoss:
                LosePower(fault);
                break;
            case FaultKind.GracefulStop:
                HandOver(node, fault);
                break;
            default:
                break;
        }
    }

    public void InjectClockFault(Fault fault)
    {
        var node = nodes[fault.Nodes[0] - 1];
        switch (fault.Kind)
        {
            case FaultKind.ClockDrift:
                node.Clock.Drift((int)fault.Amount);
                driver.After(fault.Duration, () => node.Clock.Drift(0));
                break;
            case FaultKind.ClockJump:
                node.Clock.JumpForward(fault.Amount);
                node.Clock.JumpWall((fault.Amount % WallJumpSeconds - WallJumpSeconds / 2) * 1_000_000);
                break;
            default:
                break;
        }
    }

    private void End(SimNode node, long duration, CrashKeeps? keeps)
    {
        if (node.IsRunning && driver.MayEnd(node))
        {
            node.DownUntil = world.Now + duration;
            node.Crash(keeps);
            driver.After(duration, node.Start);
        }
    }

    private static void Arm(SimNode node, Fault fault)
    {
        if (node.HasLatentDamage || node.Process is not { DiskHandle: { } disk } process)
        {
            return;
        }

        node.DownAfterCrash = fault.Duration;
        var count = (int)Math.Clamp(fault.Amount, 1, 1_000);
        if (fault.Kind is FaultKind.CrashAtDiskOperation)
        {
            disk.OperationsUntilCrash = count;
        }
        else
        {
            process.FramesUntilCrash = count;
        }
    }

    private void PlanKill(SimNode node, Fault fault)
    {
        if (fault.Amount >= 1_000)
        {
            // Take the node down first, so that it falls behind and may need a snapshot from the leader. The planned
            // kill can then interrupt that snapshot's transfer.
            End(node, fault.Duration, keeps: null);
        }

        node.DownAfterCrash = 0;
        node.Kill = new PlannedKill(
            fault.Amount < 100 ? "wal" : "snap", (int)(fault.Amount / 100 % 10), (int)(fault.Amount % 100));
    }

    /// <summary>
    /// Creates a separate random sequence for one fault, so that removing the fault from the plan does not change any
    /// other random value.
    /// </summary>
    private RandomSequence RngOf(Fault fault) => new(world.Rng, RandomStreamId.Fault, (ulong)fault.Number);

    private void Pause(SimNode node, Fault fault)
    {
        var began = world.Now;
        node.PausedUntil = Math.Max(node.PausedUntil, world.Now + fault.Duration);
        if (fault.Amount % 2 == 0)
        {
            // Simulate a clock that stops during the pause: when the pause ends, set the node's clock back. This runs
            // before any event that was waiting for the node to resume.
            driver.After(fault.Duration, () => node.Clock.StoodStillSince(began));
        }
    }

    private void Starve(SimNode node, long until, long pause)
    {
        if (world.Now + pause <= Math.Min(until, settings.SafetyPhase))
        {
            node.PausedUntil = Math.Max(node.PausedUntil, world.Now + pause);
            driver.After(pause + (2 * settings.TickMicroseconds), () => Starve(node, until, pause));
        }
    }

    private void Loop(SimNode node, long until, long life, RandomSequence rng)
    {
        if (world.Now >= until)
        {
            node.Start();
            return;
        }

        End(node, 1 + rng.Below((int)Math.Min(life, 1_000_000)), Keeps);
        driver.After(2 + rng.Below((int)Math.Min(2 * life, 2_000_000)), () => Loop(node, until, life, rng));
    }

    private void LosePower(Fault fault)
    {
        foreach (var node in nodes)
        {
            if (node.HasLatentDamage)
            {
                // Skip the power loss. This node may have undetected disk damage, and could lose data in the restart at
                // the same moment as all nodes lose their unsynced state.
                return;
            }
        }

        var rng = RngOf(fault);
        foreach (var node in nodes)
        {
            var down = fault.Duration / 2 + rng.Exponential(fault.Duration / 2);
            node.DownUntil = world.Now + down;
            node.Crash(Keeps);
            driver.After(down, node.Start);
        }
    }

    private void HandOver(SimNode node, Fault fault)
    {
        if (fault.Amount % 2 == 0 && node.Process is { IsOpen: true } process)
        {
            driver.HandOver(process, () =>
            {
                if (node.Process == process && !driver.IsOver)
                {
                    Stop(node, fault.Duration);
                }
            });
        }
        else
        {
            Stop(node, fault.Duration);
        }
    }

    private void Stop(SimNode node, long duration)
    {
        if (node.IsRunning && driver.MayEnd(node) && node.PausedUntil <= world.Now)
        {
            node.DownUntil = world.Now + duration;
            node.StopGracefully();
            driver.After(duration, node.Start);
        }
    }
}
