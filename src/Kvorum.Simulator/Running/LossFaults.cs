namespace Kvorum.Simulator;

/// <summary>
/// Destroys more data than the cluster tolerates, by wiping directories or flipping bits on many voters.
/// </summary>
internal sealed class LossFaults(SimWorld world, SimNode[] nodes, IReadOnlyList<WorldObserver> observers)
{
    private const int SegmentHeaderBytes = 64;

    /// <summary>Whether the loss has begun. From then on the cluster may be unavailable, but must stay safe.</summary>
    public bool HasTriggered { get; private set; }

    /// <summary>Damages the fault's nodes, either all at once or one by one over the fault's duration.</summary>
    public void Inject(Fault fault)
    {
        HasTriggered = true;
        var step = fault.Duration / fault.Nodes.Count;
        for (var i = 0; i < fault.Nodes.Count; i++)
        {
            var node = nodes[fault.Nodes[i] - 1];

            // Mark the node as damaged immediately, even if its data is destroyed only later. Its behaviour is affected
            // as soon as the other nodes lose their data.
            node.IsDamaged = true;
            if (step == 0)
            {
                Destroy(node, fault);
            }
            else
            {
                world.At(world.Now + i * step, () => Replace(node, fault));
            }
        }

        if (step == 0)
        {
            foreach (var slot in fault.Nodes)
            {
                nodes[slot - 1].Start();
            }
        }
    }

    private void Replace(SimNode node, Fault fault)
    {
        Destroy(node, fault);
        node.Start();
    }

    private void Destroy(SimNode node, Fault fault)
    {
        node.Crash(CrashKeeps.Everything);
        foreach (var observer in observers)
        {
            // Tell the observers about the loss only now, not when the fault began, because the node has kept
            // acknowledging writes until this point.
            observer.Lost(node.NodeSlot, fault);
        }

        world.Injected.Add("disk.damaged");
        if (fault.Kind is FaultKind.WipedMajority)
        {
            node.Disk.Wipe();
            node.Directory++;
        }
        else
        {
            var entity = ((ulong)fault.Number << 8) | (uint)node.NodeSlot;
            FlipBits(node.Disk, Math.Clamp(fault.Amount, 1, 16), new RandomSequence(
                world.Rng, RandomStreamId.Fault, entity));
        }
    }

    /// <summary>
    /// Flips bits in log and snapshot files. It leaves the newest complete log write intact, because damage there looks
    /// like a torn write, and cannot be detected if it occurs on every replica (docs/internals/formats.md).
    /// </summary>
    private void FlipBits(SimDisk disk, long flips, RandomSequence rng)
    {
        var ranges = WrittenRanges(disk);
        Span<byte> one = stackalloc byte[1];
        for (var i = 0; i < flips && ranges.Count > 0; i++)
        {
            var (name, file, from, length) = ranges[rng.Below(ranges.Count)];
            var offset = from + rng.Below(length);
            file.ReadDurable(one, offset);
            one[0] ^= (byte)(1 << rng.Below(8));
            world.TraceText($"bit flip in {name}, offset {offset} of {file.DurableLength}");
            file.Damage(offset, one);
        }
    }

    private static List<(string Name, SimFile File, long From, int Length)> WrittenRanges(SimDisk disk)
    {
        var ranges = new List<(string Name, SimFile File, long From, int Length)>();
        var newest = disk.Names.Where(name => IsLog(name.Key) && name.Value.NewestCompleteWrite is not null)
            .Select(name => name.Key).LastOrDefault();
        foreach (var (name, file) in disk.Names)
        {
            if (!IsLog(name) && !name.EndsWith(".snap", StringComparison.Ordinal))
            {
                continue;
            }

            var end = name == newest ? file.NewestCompleteWrite ?? 0 : file.DurableLength;
            foreach (var (offset, count) in file.RecentWrites)
            {
                var length = (int)(Math.Min(offset + count, end) - offset);
                if (offset >= SegmentHeaderBytes && length > 0)
                {
                    ranges.Add((name, file, offset, length));
                }
            }
        }

        return ranges;
    }

    private static bool IsLog(string name) => name.EndsWith(".wal", StringComparison.Ordinal);
}
