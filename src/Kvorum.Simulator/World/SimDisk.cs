namespace Kvorum.Simulator;

/// <summary>
/// A node's simulated disk, which tracks both the visible and the durable state of files and directory entries. It
/// outlives the node's processes, each of which uses a <see cref="SimDiskHandle"/>.
/// </summary>
internal sealed class SimDisk(SimWorld world, int place)
{
    private readonly List<NameChange> _pendingNames = [];
    private readonly List<string> _locked = [];
    private SortedList<string, SimFile> _names = new(StringComparer.Ordinal);
    private SortedList<string, SimFile> _durableNames = new(StringComparer.Ordinal);

    public RandomSequence Rng { get; } = new(world.Rng, RandomStreamId.Disk, (ulong)place);

    /// <summary>The visible files, sorted by path.</summary>
    public SortedList<string, SimFile> Names => _names;

    /// <summary>The disk's capacity in bytes. Growing a file beyond it fails with ENOSPC.</summary>
    public long Quota { get; set; } = long.MaxValue;

    /// <summary>
    /// If set, disk calls that write fail at random with ENOSPC, at the given rate and until the given time.
    /// </summary>
    public (long Until, int PerMillion, RandomSequence Chance)? NoSpace { get; set; }

    /// <summary>Whether a read has ever failed, which a node may correctly treat as corruption.</summary>
    public bool HasReadFailed { get; set; }

    /// <summary>Syncs fail until this moment.</summary>
    public long SyncFailsUntil { get; set; }

    /// <summary>The number of upcoming file syncs that will fail.</summary>
    public int SyncFailures { get; set; }

    /// <summary>Reads fail until this moment.</summary>
    public long ReadFailsUntil { get; set; }

    /// <summary>Whether the next log write is stored, or silently lost or misdirected.</summary>
    public WriteFate NextLogWrite { get; set; }

    public long BytesUsed
    {
        get
        {
            long used = 0;
            for (var i = 0; i < _names.Count; i++)
            {
                used += _names.Values[i].Length;
            }

            return used;
        }
    }

    public bool TryLock(string path)
    {
        if (_locked.Contains(path))
        {
            return false;
        }

        _locked.Add(path);
        return true;
    }

    public void Unlock(string path) => _locked.Remove(path);

    public void Change(string? from, string? to, SimFile? file)
    {
        var change = new NameChange(from, to, file);
        change.Apply(_names);
        _pendingNames.Add(change);
    }

    public void SyncDirectory(string path)
    {
        var kept = 0;
        for (var i = 0; i < _pendingNames.Count; i++)
        {
            if (_pendingNames[i].IsIn(path))
            {
                _pendingNames[i].Apply(_durableNames);
            }
            else
            {
                _pendingNames[kept++] = _pendingNames[i];
            }
        }

        _pendingNames.RemoveRange(kept, _pendingNames.Count - kept);
    }

    /// <summary>
    /// Releases the file locks when the process ends. Unsynced data stays in the operating system's cache.
    /// </summary>
    public void EndProcess() => _locked.Clear();

    /// <summary>Simulates a power loss, in which each unsynced write is kept, lost or torn.</summary>
    public void LosePower(CrashKeeps keeps)
    {
        EndProcess();
        var style = CrashStyle.Draw(keeps, Rng);
        var isTorn = _pendingNames.Count > 0;
        var kept = style.Keeps switch
        {
            CrashKeeps.Nothing => 0,
            CrashKeeps.Everything => _pendingNames.Count,
            // A prefix of the directory changes survives, because a journaling file system keeps them in order.
            _ => Rng.Below(_pendingNames.Count + 1),
        };
        for (var i = 0; i < kept; i++)
        {
            _pendingNames[i].Apply(_durableNames);
        }

        _pendingNames.Clear();
        _names = new SortedList<string, SimFile>(_durableNames, StringComparer.Ordinal);
        for (var i = 0; i < _names.Count; i++)
        {
            isTorn |= _names.Values[i].HasPending || _names.Values[i].HasDroppedWrites;
            _names.Values[i].LosePower(style, Rng);
        }

        if (isTorn)
        {
            world.Injected.Add("disk.unsynced.lost");
        }
    }

    /// <summary>Deletes all files, as if the disk had been replaced.</summary>
    public void Wipe()
    {
        _pendingNames.Clear();
        _names.Clear();
        _durableNames.Clear();
        _locked.Clear();
    }

    /// <summary>Copies the durable state, for a later <see cref="Restore"/>.</summary>
    public SortedList<string, SimFile> Backup()
    {
        var copy = new SortedList<string, SimFile>(StringComparer.Ordinal);
        for (var i = 0; i < _durableNames.Count; i++)
        {
            copy.Add(_durableNames.Keys[i], _durableNames.Values[i].CopyDurable());
        }

        return copy;
    }

    public void Restore(SortedList<string, SimFile> backup)
    {
        Wipe();
        _names = new SortedList<string, SimFile>(backup, StringComparer.Ordinal);
        _durableNames = new SortedList<string, SimFile>(backup, StringComparer.Ordinal);
    }

    private readonly record struct NameChange(string? From, string? To, SimFile? File)
    {
        public bool IsIn(string directory)
        {
            var path = To ?? From ?? "";
            return path.Length > directory.Length && path[directory.Length] == '/'
                && path.StartsWith(directory, StringComparison.Ordinal)
                && path.LastIndexOf('/') == directory.Length;
        }

        public void Apply(SortedList<string, SimFile> names)
        {
            if (From is not null)
            {
                names.Remove(From);
            }

            if (To is not null && File is not null)
            {
                names[To] = File;
            }
        }
    }
}

/// <summary>What really happens to a write that the disk reports as successful.</summary>
internal enum WriteFate
{
    Stored = 0,
    Lost = 1,
    Misdirected = 2,
}
