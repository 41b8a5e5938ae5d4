namespace Kvorum.Simulator;

/// <summary>Injects disk faults: slowness, lack of space, I/O errors, corruption and data loss.</summary>
internal sealed class DiskFaults(SimWorld world, SimNode[] nodes, FaultDriver driver)
{
    public void Inject(Fault fault)
    {
        var node = nodes[fault.Nodes[0] - 1];
        var disk = node.Disk;
        node.IsTailInDoubt |= IsTailLostUnseen(fault.Kind);
        switch (fault.Kind)
        {
            case FaultKind.SlowDisk:
                node.Speed.SyncExtra = fault.Amount;
                driver.After(fault.Duration, () => node.Speed.SyncExtra = 0);
                break;
            case FaultKind.SyncError:
                if (fault.Amount % 2 == 0)
                {
                    disk.SyncFailures = 1;
                }
                else
                {
                    disk.SyncFailsUntil = world.Now + fault.Duration;
                }

                break;
            case FaultKind.ReadError:
                disk.ReadFailsUntil = world.Now + fault.Duration;
                break;
            case FaultKind.DiskFull:
                disk.Quota = disk.BytesUsed + fault.Amount;
                driver.After(fault.Duration, () => disk.Quota = long.MaxValue);
                break;
            case FaultKind.NoSpace:
                disk.NoSpace = (
                    world.Now + fault.Duration, (int)Math.Clamp(fault.Amount, 0, 1_000_000),
                    new RandomSequence(world.Rng, RandomStreamId.Fault, (ulong)fault.Number));
                break;
            case FaultKind.MisdirectedWrite or FaultKind.LostWrite:
                node.IsDamaged = true;
                node.HasLatentDamage = true;
                node.UndetectedLoss = fault.Kind;
                disk.NextLogWrite = fault.Kind is FaultKind.LostWrite ? WriteFate.Lost : WriteFate.Misdirected;
                break;
            case FaultKind.OldBackup:
                var backup = disk.Backup();
                driver.After(fault.Duration, () => Replace(node, fault, () => disk.Restore(backup)));
                break;
            default:
                Replace(node, fault, () => Destroy(node, fault));
                break;
        }
    }

    /// <summary>
    /// Whether this kind of fault can remove the end of the log without the node noticing, because what remains is a
    /// valid, shorter log.
    /// </summary>
    public static bool IsTailLostUnseen(FaultKind kind) =>
        kind is FaultKind.MisdirectedWrite or FaultKind.LostWrite or FaultKind.OldBackup or FaultKind.TornTail;

    /// <summary>
    /// Stops a node, alters its disk and restarts it, as soon as the cluster can tolerate the loss of its data.
    /// </summary>
    private void Replace(SimNode node, Fault fault, Action change)
    {
        if (!driver.MayLoseData(node))
        {
            const long TryAgain = 500_000;
            driver.After(TryAgain, () => Replace(node, fault, change));
            return;
        }

        node.IsDamaged = true;
        node.HasLatentDamage = true; // The node may not detect the damage until some later start.
        node.UndetectedLoss ??= IsTailLostUnseen(fault.Kind) ? fault.Kind : null;
        node.Crash(CrashKeeps.Everything);
        change();
        world.Injected.Add("disk.damaged");
        node.Start();
    }

    private void Destroy(SimNode node, Fault fault)
    {
        var rng = new RandomSequence(world.Rng, RandomStreamId.Fault, (ulong)fault.Number);
        switch (fault.Kind)
        {
            case FaultKind.WipedDirectory:
                node.Disk.Wipe();
                node.Directory++;
                node.JoinsAnew |= driver.HaveVotersChanged;
                break;
            case FaultKind.StaleWrite:
                RepeatWrite(node.Disk, rng);
                break;
            case FaultKind.TornTail:
                TearTail(node.Disk, (int)Math.Clamp(fault.Amount, 1, 4096));
                break;
            default:
                FlipBits(node.Disk, Math.Clamp(fault.Amount, 1, 16), rng);
                break;
        }
    }

    /// <summary>Flips random bits in random files.</summary>
    private void FlipBits(SimDisk disk, long flips, RandomSequence rng)
    {
        Span<byte> one = stackalloc byte[1];
        for (var i = 0; i < flips && disk.Names.Count > 0; i++)
        {
            var which = rng.Below(disk.Names.Count);
            var file = disk.Names.Values[which];
            if (file.DurableLength == 0)
            {
                continue;
            }

            var offset = PickOffset(file, rng);
            file.ReadDurable(one, offset);
            one[0] ^= (byte)(1 << rng.Below(8));
            world.TraceText($"bit flip in {disk.Names.Keys[which]}, offset {offset} of {file.DurableLength}");
            file.Damage(offset, one);
        }
    }

    /// <summary>
    /// Picks a random offset, preferably near non-zero data, because most of a log segment is unused zeros.
    /// </summary>
    private static long PickOffset(SimFile file, RandomSequence rng)
    {
        const int Tries = 20;
        Span<byte> around = stackalloc byte[16];
        long offset = 0;
        for (var i = 0; i < Tries; i++)
        {
            offset = rng.Between(0, file.DurableLength - 1);
            around.Clear();
            file.ReadDurable(around, offset);
            if (around.ContainsAnyExcept((byte)0))
            {
                break;
            }
        }

        return offset;
    }

    /// <summary>Replaces the newest log write with a copy of an earlier one.</summary>
    private static void RepeatWrite(SimDisk disk, RandomSequence rng)
    {
        var file = NewestLog(disk);
        const int HeaderBytes = 64;
        var places = file?.RecentWrites.Where(place => place.Offset >= HeaderBytes).ToList();
        if (file is null || places is not { Count: > 1 })
        {
            return;
        }

        var (newest, length) = places[^1];
        var (earlier, count) = places[rng.Below(places.Count - 1)];
        if (earlier + count > newest || newest + count > file.DurableLength)
        {
            return;
        }

        var bytes = new byte[Math.Max(length, count)];
        file.ReadDurable(bytes.AsSpan(0, count), earlier);
        file.Damage(newest, bytes);
    }

    private static SimFile? NewestLog(SimDisk disk)
    {
        for (var i = disk.Names.Count - 1; i >= 0; i--)
        {
            if (disk.Names.Keys[i].EndsWith(".wal", StringComparison.Ordinal))
            {
                return disk.Names.Values[i];
            }
        }

        return null;
    }

    /// <summary>Zeroes the last bytes that were written to the newest log segment.</summary>
    private static void TearTail(SimDisk disk, int count)
    {
        if (NewestLog(disk) is not { } file)
        {
            return;
        }

        var content = new byte[file.DurableLength];
        file.ReadDurable(content, 0);
        var last = content.AsSpan().LastIndexOfAnyExcept((byte)0);
        const int HeaderBytes = 512;
        if (last >= HeaderBytes)
        {
            var cut = Math.Max(HeaderBytes, last + 1 - count);
            file.Damage(cut, new byte[last + 1 - cut]);
        }
    }
}
