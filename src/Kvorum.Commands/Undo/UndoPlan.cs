using System.Buffers.Binary;
using Kvorum.Client;
using Kvorum.Storage;

namespace Kvorum.Commands.Undo;

/// <summary>What an undo was asked to do, and in which cluster.</summary>
/// <param name="To">As it was typed, because '10m ago' means another time when the command is repeated.</param>
internal sealed record UndoRequest(string Cluster, string Prefix, string To, string Options);

/// <summary>How many changes of a plan were made, or left out for which reason.</summary>
internal record struct UndoTally(long Written, long Changed, long LeaseEnded, long TooLarge)
{
    public readonly long Total => Written + Changed + LeaseEnded + TooLarge;
}

/// <summary>
/// The previewed changes in a file, with counts of the finished ones. It keeps the values out of memory, and lets an
/// interrupted undo resume after the history is gone. docs/formats.md has the layout.
/// </summary>
internal sealed class UndoPlan : IDisposable
{
    /// <summary>For a plan without a file, whose process may share a container's memory with a node.</summary>
    private const int MemoryBytesMax = 32 << 20;

    private const int RecordBytesMax = 64 << 20;

    /// <summary>Where the changes are, in the order in which they are made.</summary>
    private readonly List<(long Rank, int Index, long Offset)> _order = [];

    /// <summary>The sorted hash codes of the keys to recreate.</summary>
    private readonly List<int> _recreated = [];

    private Stream _file;
    private bool _isDraft;

    private UndoPlan(string? path, Stream file) => (FilePath, _file) = (path, file);

    public UndoRequest Request { get; private set; } = new("", "", "", "");

    /// <summary>The revision that the preview compared the past with.</summary>
    public long Previewed { get; private set; }

    /// <summary>The revision to go back to.</summary>
    public long Target { get; private set; }

    /// <summary>That revision and its time, as the preview showed them.</summary>
    public string Goal { get; private set; } = "";

    public long Count => _order.Count;

    public UndoTally Tally { get; private set; }

    /// <summary>Null for a plan in memory.</summary>
    public string? FilePath { get; }

    /// <summary>The next changes may have been removed for a move, and not yet put back.</summary>
    public bool IsMoving { get; private set; }

    private static ReadOnlySpan<byte> Magic => "KVUNDO2\n"u8;

    /// <summary>Of release 0.3, whose changes have no rank.</summary>
    private static ReadOnlySpan<byte> FirstMagic => "KVUNDO1\n"u8;

    /// <summary>Whether a plan can be created there.</summary>
    public static bool IsWritable(string path)
    {
        try
        {
            RemoveDraft(path);
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return File.Exists(DraftOf(path)); // Another run holds it, which creating the draft reports.
        }
    }

    /// <summary>Begins a plan that nothing will resume until it is confirmed.</summary>
    /// <param name="path">Null keeps it in memory.</param>
    public static UndoPlan Draft(string? path, UndoRequest request, long previewed, long target, string goal)
    {
        Stream file = new MemoryStream();
        if (path is not null)
        {
            RemoveDraft(path);
            file = OwnerOnly.Open(DraftOf(path), FileMode.CreateNew, FileAccess.ReadWrite, FileShare.None);
        }

        var plan = new UndoPlan(path, file)
        {
            _isDraft = true,
            Request = request,
            Previewed = previewed,
            Target = target,
            Goal = goal,
        };
        plan.WriteHeader();
        return plan;
    }

    /// <exception cref="IOException">It is damaged, or another run uses it.</exception>
    public static UndoPlan Open(string path)
    {
        var plan = new UndoPlan(path, OpenFile(path));
        try
        {
            for (var left = plan.ReadHeader(); left > 0; left--)
            {
                plan.Index(plan._file.Position, plan.ReadChange());
            }

            plan.Sort();
            return plan;
        }
        catch
        {
            plan.Dispose();
            throw;
        }
    }

    public void Add(UndoChange change)
    {
        if (FilePath is null && _file.Length + change.Size > MemoryBytesMax)
        {
            throw new IOException(
                $"the changes exceed {MemoryBytesMax >> 20} MiB, and the current directory is not writable. Nothing "
                + "was changed: name a file in a writable directory.");
        }

        Index(_file.Position, change);
        WriteRecord(output =>
        {
            output.Write(change.Seen);
            output.Write(change.Lease);
            output.Write(change.Key.Length);
            output.Write(change.Key.Span);
            output.Write(change.Value?.Length ?? -1);
            output.Write(change.Value.GetValueOrDefault().Span);
            output.Write(change.Rank);
            output.Write(change.IsMove);
        });
    }

    /// <summary>Makes the draft durable under its name, and ready to be applied.</summary>
    public void Confirm()
    {
        WriteHeader();
        Sort();
        if (FilePath is not null && _file is FileStream draft)
        {
            draft.Flush(flushToDisk: true);
            draft.Dispose();
            File.Move(DraftOf(FilePath), FilePath, overwrite: false);
            _file = OpenFile(FilePath);
        }

        _isDraft = false;
    }

    /// <summary>True for every key that the plan recreates, and for few others.</summary>
    public bool MayRecreate(Bytes key) => _recreated.BinarySearch(key.GetHashCode()) >= 0;

    /// <summary>The next unfinished changes of one rank, up to a count and about a size. Empty at the end.</summary>
    public List<UndoChange> Next(int countMax, int bytesMax)
    {
        List<UndoChange> changes = [];
        var (first, bytes) = ((int)Tally.Total, 0L);
        for (var i = first; i < Count && changes.Count < countMax && _order[i].Rank == _order[first].Rank; i++)
        {
            _file.Position = _order[i].Offset;
            var change = ReadChange();
            if ((bytes += change.Size) > bytesMax && changes.Count > 0)
            {
                break;
            }

            changes.Add(change);
        }

        return changes;
    }

    /// <summary>Records the finished changes. Losing the record only repeats checks.</summary>
    public void Advance(UndoTally tally)
    {
        (Tally, IsMoving) = (tally, false);
        WriteHeader();
    }

    /// <summary>Call it before the first half of a move.</summary>
    public void BeginMove()
    {
        IsMoving = true;
        WriteHeader();
        (_file as FileStream)?.Flush(flushToDisk: true);
    }

    public void Delete()
    {
        _file.Dispose();
        if (FilePath is not null)
        {
            File.Delete(_isDraft ? DraftOf(FilePath) : FilePath);
        }
    }

    public void Dispose()
    {
        _file.Dispose();
        if (_isDraft)
        {
            Delete();
        }
    }

    private static string DraftOf(string path) => $"{path}.new";

    private static FileStream OpenFile(string path) => new(path, FileMode.Open, FileAccess.ReadWrite, FileShare.None);

    /// <summary>A draft that is still open cannot be opened again, so only that of a killed run is removed.</summary>
    private static void RemoveDraft(string path)
    {
        OwnerOnly.Open(DraftOf(path), FileMode.OpenOrCreate, FileAccess.Write, FileShare.None).Dispose();
        File.Delete(DraftOf(path));
    }

    private void Index(long offset, UndoChange change)
    {
        _order.Add((change.Rank, change.Rank > 0 ? ItemOrder.IndexOf(change.Key) : 0, offset));
        if (change.Recreates)
        {
            _recreated.Add(change.Key.GetHashCode());
        }
    }

    private void Sort()
    {
        _order.Sort();
        _recreated.Sort();
    }

    private UndoChange ReadChange()
    {
        using var input = ReadRecord();
        var (seen, lease, key) = (input.ReadInt64(), input.ReadInt64(), input.ReadBytes(input.ReadInt32()));
        var value = input.ReadInt32() is >= 0 and var length ? input.ReadBytes(length) : default(Bytes?);
        var change = new UndoChange(key, value, lease, seen);
        return input.BaseStream.Position == input.BaseStream.Length
            ? change
            : change with { Rank = input.ReadInt64(), IsMove = input.ReadBoolean() };
    }

    private void WriteHeader()
    {
        _file.Position = 0;
        _file.Write(Magic);
        WriteRecord(output =>
        {
            Array.ForEach([Previewed, Target, Count, IsMoving ? 1 : 0, 0], output.Write);
            Array.ForEach([Tally.Written, Tally.Changed, Tally.LeaseEnded, Tally.TooLarge], output.Write);
            Array.ForEach([Request.Cluster, Request.Prefix, Request.To, Request.Options, Goal], output.Write);
        });
        _file.Flush();
    }

    /// <returns>The number of changes.</returns>
    private long ReadHeader()
    {
        var magic = Read(Magic.Length).AsSpan();
        Require(magic.SequenceEqual(Magic) || magic.SequenceEqual(FirstMagic));
        using var input = ReadRecord();
        (Previewed, Target) = (input.ReadInt64(), input.ReadInt64());
        (var count, IsMoving, _) = (input.ReadInt64(), input.ReadInt64() == 1, input.ReadInt64());
        Tally = new(input.ReadInt64(), input.ReadInt64(), input.ReadInt64(), input.ReadInt64());
        Request = new(input.ReadString(), input.ReadString(), input.ReadString(), input.ReadString());
        Goal = input.ReadString();
        return count;
    }

    private void WriteRecord(Action<BinaryWriter> write)
    {
        using var body = new MemoryStream();
        using var output = new BinaryWriter(body);
        write(output);
        var bytes = body.GetBuffer().AsSpan(0, (int)body.Length);
        Span<byte> head = stackalloc byte[8];
        BinaryPrimitives.WriteInt32LittleEndian(head, bytes.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(head[4..], Crc32C.Of(bytes));
        _file.Write(head);
        _file.Write(bytes);
    }

    private BinaryReader ReadRecord()
    {
        var head = Read(8);
        var body = Read(BinaryPrimitives.ReadInt32LittleEndian(head));
        Require(Crc32C.Of(body) == BinaryPrimitives.ReadUInt32LittleEndian(head.AsSpan(4)));
        return new BinaryReader(new MemoryStream(body));
    }

    private byte[] Read(int length)
    {
        Require(length is >= 0 and <= RecordBytesMax);
        var bytes = new byte[length];
        Require(_file.ReadAtLeast(bytes, length, throwOnEndOfStream: false) == length);
        return bytes;
    }

    private void Require(bool condition)
    {
        if (!condition)
        {
            throw new IOException(
                $"{FilePath}: expected an undo plan, found a damaged or foreign file. Move it away to start again.");
        }
    }
}
