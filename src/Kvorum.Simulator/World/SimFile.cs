namespace Kvorum.Simulator;

/// <summary>Which unsynced writes survive a power loss.</summary>
internal enum CrashKeeps
{
    Nothing = 0,
    Everything = 1,
    Prefix = 2,

    /// <summary>Any subset of the written sectors survives.</summary>
    Subset = 3,
}

/// <summary>How one power loss affects unsynced writes.</summary>
/// <param name="SectorBytes">The atomic unit of writing: 512 or 4,096.</param>
/// <param name="KeepPerMillion">The probability that a sector survives.</param>
/// <param name="HasGarbage">Whether lost sectors beyond the old end of a file read as garbage instead of zeros.</param>
internal readonly record struct CrashStyle(CrashKeeps Keeps, int SectorBytes, int KeepPerMillion, bool HasGarbage)
{
    public static CrashStyle Draw(CrashKeeps keeps, RandomSequence rng) => new(
        keeps, rng.Below(2) == 0 ? 512 : 4096, rng.Pick([100_000, 500_000, 500_000, 900_000]),
        rng.Below(4) == 0);
}

/// <summary>
/// A simulated file: its visible content, its durable content, and the ordered list of unsynced writes. Content is
/// stored in sparse pages, so long runs of zeros use no memory.
/// </summary>
internal sealed class SimFile
{
    private const int PageBytes = 4096;
    private const int RecentWritesMax = 64;

    /// <summary>The minimum size at which a write is checked for being all zeros.</summary>
    private const int ZeroCheckBytesMin = 256;

    private readonly List<Pending> _pending = [];
    private readonly Queue<(long Offset, int Count)> _recentWrites = new();
    private byte[]?[] _visible = new byte[4][];
    private byte[]?[] _durable = new byte[4][];

    public long Length { get; private set; }

    public long DurableLength { get; private set; }

    /// <summary>The byte ranges of the most recent writes, oldest first.</summary>
    public IReadOnlyCollection<(long Offset, int Count)> RecentWrites => _recentWrites;

    /// <summary>The offset of the newest write that is completely durable; null if there is none.</summary>
    public long? NewestCompleteWrite { get; private set; }

    public bool HasPending => _pending.Count > 0;

    /// <summary>Whether a failed sync has left visible data that will never become durable.</summary>
    public bool HasDroppedWrites { get; private set; }

    public int Read(Span<byte> buffer, long offset) => Read(_visible, Length, buffer, offset);

    /// <summary>Reads the durable content.</summary>
    public int ReadDurable(Span<byte> buffer, long offset) => Read(_durable, DurableLength, buffer, offset);

    public void Write(ReadOnlySpan<byte> bytes, long offset)
    {
        var isZero = bytes.Length >= ZeroCheckBytesMin && !bytes.ContainsAnyExcept((byte)0);
        Put(ref _visible, offset, isZero ? default : bytes, bytes.Length);
        Length = Math.Max(Length, offset + bytes.Length);
        _pending.Add(new Pending(offset, bytes.Length, isZero ? null : bytes.ToArray(), IsLength: false));
        if (!isZero)
        {
            _recentWrites.Enqueue((offset, bytes.Length));
            if (_recentWrites.Count > RecentWritesMax)
            {
                _recentWrites.Dequeue();
            }
        }
    }

    public void SetLength(long length)
    {
        ClearTail(_visible, Length, length);
        Length = length;
        _pending.Add(new Pending(length, 0, null, IsLength: true));
    }

    /// <summary>Makes all pending writes durable.</summary>
    public void Sync()
    {
        foreach (var write in _pending)
        {
            MakeDurable(write);
        }

        _pending.Clear();
    }

    /// <summary>
    /// Simulates a failed sync, after which the operating system marks the dirty pages clean. The data stays visible
    /// until a power loss, but no later sync makes it durable unless it is written again.
    /// </summary>
    public void FailSync()
    {
        HasDroppedWrites |= _pending.Count > 0;
        _pending.Clear();
    }

    /// <summary>
    /// Simulates a power loss: makes some pending writes durable, and discards all other unsynced data.
    /// </summary>
    public void LosePower(in CrashStyle style, RandomSequence rng)
    {
        if (_pending.Count == 0 && !HasDroppedWrites)
        {
            return;
        }

        var before = DurableLength;
        switch (style.Keeps)
        {
            case CrashKeeps.Nothing:
                break;
            case CrashKeeps.Everything:
                KeepFirst(_pending.Count);
                break;
            case CrashKeeps.Prefix:
                KeepFirst(rng.Below(_pending.Count + 1));
                break;
            default:
                KeepSome(style, rng, before);
                break;
        }

        _pending.Clear();
        HasDroppedWrites = false;
        _visible = new byte[_durable.Length][];
        for (var i = 0; i < _durable.Length; i++)
        {
            _visible[i] = (byte[]?)_durable[i]?.Clone();
        }

        Length = DurableLength;
    }

    /// <summary>Overwrites bytes in both the durable and the visible content.</summary>
    public void Damage(long offset, ReadOnlySpan<byte> bytes)
    {
        Put(ref _visible, offset, bytes, bytes.Length);
        Put(ref _durable, offset, bytes, bytes.Length);
    }

    /// <summary>Creates a new file from the durable content.</summary>
    public SimFile CopyDurable()
    {
        var copy = new SimFile { Length = DurableLength, DurableLength = DurableLength };
        copy._visible = new byte[_durable.Length][];
        copy._durable = new byte[_durable.Length][];
        for (var i = 0; i < _durable.Length; i++)
        {
            copy._visible[i] = (byte[]?)_durable[i]?.Clone();
            copy._durable[i] = (byte[]?)_durable[i]?.Clone();
        }

        return copy;
    }

    private static int Read(byte[]?[] pages, long length, Span<byte> buffer, long offset)
    {
        var count = (int)Math.Clamp(length - offset, 0, buffer.Length);
        for (var done = 0; done < count;)
        {
            var page = (int)((offset + done) / PageBytes);
            var start = (int)((offset + done) % PageBytes);
            var part = Math.Min(count - done, PageBytes - start);
            if (page < pages.Length && pages[page] is { } bytes)
            {
                bytes.AsSpan(start, part).CopyTo(buffer[done..]);
            }
            else
            {
                buffer.Slice(done, part).Clear();
            }

            done += part;
        }

        return count;
    }

    /// <summary>Writes bytes, or zeros when <paramref name="bytes"/> is empty.</summary>
    private static void Put(ref byte[]?[] pages, long offset, ReadOnlySpan<byte> bytes, int length)
    {
        var last = (int)((offset + length - 1) / PageBytes);
        if (last >= pages.Length)
        {
            Array.Resize(ref pages, Math.Max(last + 1, pages.Length * 2));
        }

        for (var done = 0; done < length;)
        {
            var page = (int)((offset + done) / PageBytes);
            var start = (int)((offset + done) % PageBytes);
            var part = Math.Min(length - done, PageBytes - start);
            if (!bytes.IsEmpty)
            {
                pages[page] ??= new byte[PageBytes];
                bytes.Slice(done, part).CopyTo(pages[page].AsSpan(start));
            }
            else
            {
                pages[page]?.AsSpan(start, part).Clear();
            }

            done += part;
        }
    }

    /// <summary>Clears the bytes beyond the new end, so that they read as zeros if the file grows again.</summary>
    private static void ClearTail(byte[]?[] pages, long before, long after)
    {
        for (var page = (int)(after / PageBytes); page < pages.Length && page * (long)PageBytes < before; page++)
        {
            var start = (int)Math.Max(0, after - page * (long)PageBytes);
            pages[page]?.AsSpan(start).Clear();
        }
    }

    private void KeepFirst(int count)
    {
        for (var i = 0; i < count; i++)
        {
            MakeDurable(_pending[i]);
        }
    }

    private void KeepSome(in CrashStyle style, RandomSequence rng, long before)
    {
        foreach (var write in _pending)
        {
            if (write.IsLength)
            {
                if (rng.Hits(style.KeepPerMillion))
                {
                    MakeDurable(write);
                }

                continue;
            }

            var isComplete = true;
            for (var done = 0; done < write.Count;)
            {
                var sectorLeft = style.SectorBytes - (write.Offset + done) % style.SectorBytes;
                var part = (int)Math.Min(write.Count - done, sectorLeft);
                if (rng.Hits(style.KeepPerMillion))
                {
                    var bytes = write.Bytes is null ? default : write.Bytes.AsSpan(done, part);
                    Put(ref _durable, write.Offset + done, bytes, part);
                    DurableLength = Math.Max(DurableLength, write.Offset + done + part);
                }
                else
                {
                    isComplete = false;
                    if (style.HasGarbage && write.Offset + done >= before)
                    {
                        var garbage = new byte[part];
                        Array.Fill(garbage, (byte)rng.Bits());
                        Put(ref _durable, write.Offset + done, garbage, part);
                    }
                }

                done += part;
            }

            NewestCompleteWrite = isComplete && write.Bytes is not null ? write.Offset : NewestCompleteWrite;
        }

        // Discard garbage beyond the file's durable length.
        ClearTail(_durable, _durable.Length * (long)PageBytes, DurableLength);
    }

    private void MakeDurable(in Pending write)
    {
        if (write.IsLength)
        {
            ClearTail(_durable, DurableLength, write.Offset);
            DurableLength = write.Offset;
        }
        else
        {
            Put(ref _durable, write.Offset, write.Bytes, write.Count);
            DurableLength = Math.Max(DurableLength, write.Offset + write.Count);
            NewestCompleteWrite = write.Bytes is null ? NewestCompleteWrite : write.Offset;
        }
    }

    private readonly record struct Pending(long Offset, int Count, byte[]? Bytes, bool IsLength);
}
