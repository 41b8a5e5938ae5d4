using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;

namespace Kvorum.RocksDb;

/// <summary>
/// Wraps a node's <see cref="RocksEngine"/>, and closes and reopens it when files received from a peer replace its own.
/// </summary>
internal sealed class ReplaceableEngine : IDeltaEngine, IFileEngine
{
    /// <summary>How long disposal waits for another thread that has begun to close the database.</summary>
    private static readonly TimeSpan CloseWaitMax = TimeSpan.FromMinutes(1);

    /// <summary>Held while the database is being replaced with files received from a peer.</summary>
    private readonly Lock _switching = new();

    private readonly Func<RocksEngine> _open;
    private readonly FileTransfer _transfer;
    private readonly ulong _format;
    private volatile RocksEngine _engine;
    private int _isSwitching;

    /// <summary>
    /// Whether to request the next snapshot as key-value rows instead of as RocksDB files. Set if the previous process
    /// died while receiving such files, because they might crash this process too.
    /// </summary>
    private volatile bool _needsRows;

    private Action<EngineCorruptException> _onCorruption = static _ => { };
    private long _bytesGoal = long.MaxValue;

    /// <param name="disk">The disk for received files. RocksDB itself always uses the real file system.</param>
    public ReplaceableEngine(IDisk disk, string path, RocksOptions options, EngineIdentity identity)
    {
        _open = () => (RocksEngine)RocksEngine.Open(path, options, identity);
        _transfer = new FileTransfer(disk, path, options, identity);
        // Clean up first: opening needs disk space, which leftover files may have used up.
        _needsRows = _transfer.DropLeftovers();
        _engine = _open();
        try
        {
            _format = RocksDb.FileFormat.Of(path);
        }
        catch
        {
            _engine.Dispose();
            throw;
        }
    }

    /// <summary>
    /// How long to wait for open views to close when the engine is disposed, or before the database is replaced with
    /// files received from a peer. No new view opens during the wait.
    /// </summary>
    public TimeSpan ViewWaitMax { get; init; } = TimeSpan.FromSeconds(1);

    public bool HasOpenFiles => !_engine.Newest.Database.Closed.IsCompleted;

    public ulong FileFormat => _needsRows ? 0 : _format;

    public LogIndex Applied => _engine.Applied;

    public long Revision => _engine.Revision;

    public long CompactedRevision => _engine.CompactedRevision;

    public long KeyCount => _engine.KeyCount;

    public long BytesUsed => _engine.BytesUsed;

    public long DataBytes => _engine.DataBytes;

    public long HistoryBytes => _engine.HistoryBytes;

    public bool KeepsRecords => true;

    public int ListBytesPerDelta => _engine.ListBytesPerDelta;

    public void SendFiles(Func<IEngine, ByteSink> begin)
    {
        lock (_switching)
        {
            // Require free disk space of twice the data's size: once for the outgoing stream, and once for the RocksDB
            // checkpoint. The checkpoint consists of hard links, which take up space if RocksDB compacts the original
            // files meanwhile. On a file system without hard links, the checkpoint is a full copy.
            DemandRoomFor(2 * BytesUsed);
            _transfer.Send(_engine.Newest.Database, _format, begin);
        }
    }

    public void DemandRoomFor(long bytes) => _engine.EnsureFreeSpace(_engine.RequiredFreeBytes + bytes);

    public void ReceiveFiles(ByteSource source, Action<IEngine> accept) =>
        _transfer.Receive(source, FileFormat, accept);

    public bool TrySwitchToFiles(Action switched)
    {
        lock (_switching)
        {
            _engine.Flush(); // Flush explicitly, because closing the database would not report a failure.
            Interlocked.Exchange(ref _isSwitching, 1);
            try
            {
                var isUnused = SpinWait.SpinUntil(() => !_engine.Newest.IsDatabaseShared, ViewWaitMax);
                if (isUnused)
                {
                    Switch(switched);
                }

                _transfer.DropReceived();
                return isUnused;
            }
            finally
            {
                Volatile.Write(ref _isSwitching, 0);
            }
        }
    }

    public IEngineView OpenView()
    {
        // Open the view before checking the flag. Then either a concurrent switch sees this view and waits for it,
        // or this thread sees the flag and waits for the switch.
        try
        {
            var view = _engine.OpenView();
            if (Volatile.Read(ref _isSwitching) == 0)
            {
                return view;
            }

            view.Dispose();
        }
        catch (ObjectDisposedException)
        {
            // The engine may have been closed because its files are being replaced. Retry below, once that has
            // finished. If the engine was really disposed, the retry throws again.
        }

        lock (_switching)
        {
            return _engine.OpenView();
        }
    }

    public LogIndex Flush()
    {
        lock (_switching)
        {
            return _engine.Flush();
        }
    }

    public void LimitWaste(long bytesUsed)
    {
        Interlocked.Exchange(ref _bytesGoal, bytesUsed);
        _engine.LimitWaste(bytesUsed);
    }

    public void TellOfDamage(Action<EngineCorruptException> tell)
    {
        var engine = _engine;
        _onCorruption = tell;
        engine.TellOfDamage(tell);
    }

    public void Clear()
    {
        _needsRows = false;
        _engine.Clear();
    }

    public void Discard() => _engine.Discard();

    public long FindCompaction(long bytes) => _engine.FindCompaction(bytes);

    public long? FindCompactionKeeping(long bytes, long revisionMax) =>
        _engine.FindCompactionKeeping(bytes, revisionMax);

    public void RequestShrink() => _engine.RequestShrink();

    public void UseClusterVersion(int version) => _engine.UseClusterVersion(version);

    public bool TryGetNewest(ReadOnlySpan<byte> key, out Row row) => _engine.TryGetNewest(key, out row);

    public long? FindNewestCount(in KeyRange range) => _engine.FindNewestCount(range);

    public void ScanNewest<TVisitor>(in KeyRange range, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct => _engine.ScanNewest(range, ref visitor);

    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RowHeader header) =>
        _engine.Put(key, value, header);

    public void PutDelta(ReadOnlySpan<byte> key, ListDelta delta, in RowHeader header) =>
        _engine.PutDelta(key, delta, header);

    public void Delete(ReadOnlySpan<byte> key, Revision revision) => _engine.Delete(key, revision);

    public void Compact(long revision) => _engine.Compact(revision);

    public void DemandRoom() => _engine.DemandRoom();

    public void DemandRoomToFlush() => _engine.DemandRoomToFlush();

    public long MeasureSpareDisk() => _engine.MeasureSpareDisk();

    public void Publish(LogIndex applied, long revision) => _engine.Publish(applied, revision);

    public bool DoMaintenance() => _engine.DoMaintenance();

    public void Load(in Row row) => _engine.Load(row);

    public void LoadDelta(ReadOnlySpan<byte> key, ListDelta delta, in RowHeader header) =>
        _engine.LoadDelta(key, delta, header);

    public void LoadCompacted(long revision) => _engine.LoadCompacted(revision);

    public void PutRecord(RecordTable table, ReadOnlySpan<byte> id, ReadOnlySpan<byte> content) =>
        _engine.PutRecord(table, id, content);

    public void DeleteRecord(RecordTable table, ReadOnlySpan<byte> id) => _engine.DeleteRecord(table, id);

    public void ScanRecords(RecordTable table, RecordRead read) => _engine.ScanRecords(table, read);

    /// <summary>
    /// Closes the database, so that the caller can reopen or delete the directory. If a view stays open for longer than
    /// <see cref="ViewWaitMax"/>, this returns, and the database closes with that view.
    /// </summary>
    public void Dispose()
    {
        var database = _engine.Newest.Database;
        _engine.Dispose();
        if (!database.Closed.Wait(ViewWaitMax) && database.Holders == 0)
        {
            database.Closed.Wait(CloseWaitMax);
        }
    }

    private void Switch(Action switched)
    {
        var database = _engine.Newest.Database;
        _engine.Dispose();

        // Wait until the database has closed. A concurrent OpenView call may briefly hold the last reference to it.
        database.Closed.Wait();
        _transfer.Switch.Commit();
        _transfer.Switch.Finish();
        _engine = _open();
        try
        {
            _engine.TellOfDamage(_onCorruption);
            _engine.LimitWaste(Interlocked.Read(ref _bytesGoal));
            switched();
        }
        catch
        {
            _engine.Dispose();
            throw;
        }
    }
}
