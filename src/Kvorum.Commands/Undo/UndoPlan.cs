using System.Buffers.Binary;
using Kvorum.Client;
using Kvorum.Storage;

namespace Kvorum.Commands.Undo;

/// <summary>The cluster and arguments of an undo command. A saved plan is resumed only if all of these match.</summary>
/// <param name="To">
/// The unparsed text of --to. A relative time such as '10m ago' would parse to a different value when the command is
/// repeated.
/// </param>
internal sealed record UndoRequest(string Cluster, string Prefix, string To, string Options);

/// <summary>
/// Counts an undo's finished changes: those written, and those skipped because the key had changed, its lease had
/// expired, or its value was too large.
/// </summary>
internal record struct UndoTally(long Written, long Changed, long LeaseEnded, long TooLarge)
{
    public readonly long Total => Written + Changed + LeaseEnded + TooLarge;
}

/// <summary>
/// A file that holds the changes that an undo command will make, and its progress. With the values in a file, they need
/// not be kept in memory, and an interrupted undo can resume even after the history has been compacted. The layout is
/// in docs/internals/formats.md.
/// </summary>
internal sealed class UndoPlan : IDisposable
{
    /// <summary>
    /// The size limit of a plan that is kept in memory. It is low because this command may run in a node's container
    /// and share its memory limit.
    /// </summary>
    private const int MemoryBytesMax = 32 << 20;

    private const int RecordBytesMax = 64 << 20;

    /// <summary>The file offsets of the changes, sorted into the order in which they are applied.</summary>
    private readonly List<(long Rank, int Index, long Offset)> _order = [];

    /// <summary>The sorted hash codes of the keys to recreate.</summary>
    private readonly List<int> _recreated = [];

    private Stream _file;
    private bool _isDraft;

    private UndoPlan(string? path, Stream file)
    {
        FilePath = path;
        _file = file;
    }

    public UndoRequest Request { get; private set; } = new("", "", "", "");

    /// <summary>The cluster's revision at the time of the preview.</summary>
    public long Previewed { get; private set; }

    /// <summary>The revision to go back to.</summary>
    public long Target { get; private set; }

    /// <summary>The target revision and its time, as the preview showed them.</summary>
    public string Goal { get; private set; } = "";

    public long Count => _order.Count;

    public UndoTally Tally { get; private set; }

    /// <summary>The path of the plan file; null if the plan is kept in memory.</summary>
    public string? FilePath { get; }

    /// <summary>
    /// Whether a release up to 0.9 was interrupted within a move, which took it two transactions. Some keys of the next
    /// batch may then have been deleted but not yet recreated.
    /// </summary>
    public bool IsMoving { get; private set; }

    private static ReadOnlySpan<byte> Magic => "KVUNDO2\n"u8;

    /// <summary>
    /// The magic bytes of the plan format of release 0.3, which does not store a <c>Rank</c> (the sort key) for each
    /// change.
    /// </summary>
    private static ReadOnlySpan<byte> FirstMagic => "KVUNDO1\n"u8;

    /// <summary>Whether a plan file can be created at this path. Removes a leftover draft.</summary>
    public static bool IsWritable(string path)
    {
        try
        {
            RemoveDraft(path);
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // If the draft file still exists, another undo process has it open. Return true, so that the Draft method
            // reports that more specific error.
            return File.Exists(DraftOf(path));
        }
    }

    /// <summary>Creates a draft plan, which cannot be resumed until it is confirmed.</summary>
    /// <param name="path">The plan file's final path; null to keep the plan in memory.</param>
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

    /// <exception cref="IOException">The file is damaged, or another run has it open.</exception>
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
        if (FilePath is null && _file.Length + change.Key.Length + (change.Value?.Length ?? 0) > MemoryBytesMax)
        {
            throw new IOException(
                $"the changes exceed {MemoryBytesMax >> 20} MiB, and the current directory is not writable. Nothing "
                + "was changed: name a file in a writable directory.");
        }

        Index(_file.Position, change);
        WriteRecord(output =>
        {
            output.Write(change.ExpectedRevision);
            output.Write(change.Lease);
            output.Write(change.Key.Length);
            output.Write(change.Key.Span);
            output.Write(change.Value?.Length ?? -1);
            output.Write(change.Value.GetValueOrDefault().Span);
            output.Write(change.Rank);
            output.Write(change.IsMove);
        });
    }

    /// <summary>Sorts the changes, fsyncs the draft and renames it to its final name.</summary>
    public void Confirm()
    {
        WriteHeader();
        Sort();
        if (FilePath is not null && _file is FileStream draft)
        {
            Sync();
            draft.Dispose();
            File.Move(DraftOf(FilePath), FilePath, overwrite: false);
            FileDisk.SyncName(FilePath);
            _file = OpenFile(FilePath);
        }

        _isDraft = false;
    }

    /// <summary>Whether the plan may recreate this key. Hash collisions cause rare false positives.</summary>
    public bool MayRecreate(Bytes key) => _recreated.BinarySearch(key.GetHashCode()) >= 0;

    /// <summary>
    /// Returns the next batch of unfinished changes, or an empty list if none remain. All changes in a batch have the
    /// same <c>Rank</c>, the key by which the plan is sorted. A batch exceeds <paramref name="bytesMax"/> only if it
    /// consists of a single change.
    /// </summary>
    public List<UndoChange> Next(int countMax, int bytesMax)
    {
        List<UndoChange> changes = [];
        var first = (int)Tally.Total;
        var bytes = 0L;
        for (var i = first; i < Count && changes.Count < countMax && _order[i].Rank == _order[first].Rank; i++)
        {
            _file.Position = _order[i].Offset;
            var change = ReadChange();
            bytes += change.Size;
            if (bytes > bytesMax && changes.Count > 0)
            {
                break;
            }

            changes.Add(change);
        }

        return changes;
    }

    /// <summary>Saves the progress without fsync. If it is lost, a resumed run only repeats some checks.</summary>
    public void Advance(UndoTally tally)
    {
        Tally = tally;
        IsMoving = false;
        WriteHeader();
    }

    public void Delete()
    {
        _file.Dispose();
        if (FilePath is not null)
        {
            File.Delete(_isDraft ? DraftOf(FilePath) : FilePath);
            if (!_isDraft)
            {
                FileDisk.SyncName(FilePath); // A finished plan that returned after a power cut would be resumed.
            }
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

    /// <summary>
    /// Deletes a draft plan that a killed undo process left behind. Throws if a running undo process still has the
    /// draft open.
    /// </summary>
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
        var seen = input.ReadInt64();
        var lease = input.ReadInt64();
        var key = input.ReadBytes(input.ReadInt32());
        var length = input.ReadInt32(); // -1 for a delete.
        var value = length >= 0 ? input.ReadBytes(length) : default(Bytes?);
        var change = new UndoChange(key, value, lease, seen);
        return input.BaseStream.Position == input.BaseStream.Length
            ? change
            : change with { Rank = input.ReadInt64(), IsMove = input.ReadBoolean() };
    }

    private void Sync()
    {
        if (_file is FileStream file)
        {
            file.Flush();
            FileDisk.Sync(file.SafeFileHandle, file.Name);
        }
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
        Previewed = input.ReadInt64();
        Target = input.ReadInt64();
        var count = input.ReadInt64();
        IsMoving = input.ReadInt64() == 1;
        _ = input.ReadInt64(); // An unused field.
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
