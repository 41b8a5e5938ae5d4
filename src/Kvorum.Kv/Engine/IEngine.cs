using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>
/// A storage engine, which stores multi-version (MVCC) rows under byte keys. src/Kvorum.Kv/DESIGN.md explains why the
/// interface deals in rows rather than in an ordered map of bytes.
/// </summary>
/// <remarks>
/// A single writer thread makes all calls that are not documented as thread-safe. Keys are ordered as unsigned bytes.
/// Puts and deletes are staged: the writer's own reads see them at once, and views only after <see cref="Publish"/>. An
/// <see cref="EngineCorruptException"/> or <see cref="System.IO.IOException"/> must stop the node; any other exception
/// is a bug in the engine. To test an implementation, subclass <c>EngineContractTests</c>.
/// </remarks>
internal interface IEngine : IDisposable
{
    /// <summary>
    /// The log index passed to the last <c>Publish</c> call; 0 for an empty engine. An in-memory engine always starts
    /// at 0.
    /// </summary>
    LogIndex Applied { get; }

    /// <summary>The last published revision. As in etcd, an empty store is at 1, and the first write gets 2.</summary>
    long Revision { get; }

    /// <summary>Rows superseded at or before this revision may be gone; 0 when never compacted.</summary>
    long CompactedRevision { get; }

    /// <summary>The number of existing (not deleted) keys as of the last <c>Publish</c> call.</summary>
    long KeyCount { get; }

    /// <summary>The approximate bytes that the engine occupies in memory or on disk, including its indexes.</summary>
    long BytesUsed { get; }

    /// <summary>
    /// The part of <see cref="BytesUsed"/> that holds data and history, excluding space that is waiting to be
    /// reclaimed. Thread-safe.
    /// </summary>
    long DataBytes { get; }

    /// <summary>The part of <see cref="DataBytes"/> that compaction can free; 0 if unknown. Thread-safe.</summary>
    long HistoryBytes { get; }

    /// <summary>
    /// Returns the revision to compact to in order to free <c>bytes</c> bytes. If the history is smaller than that,
    /// returns the revision that frees all of it, and if there is no history, returns 0. Rows that are already
    /// compacted but not yet removed count towards the freed bytes. One call examines a limited number of rows, so the
    /// compaction may free less than requested.
    /// </summary>
    long FindCompaction(long bytes);

    /// <summary>
    /// Returns a revision, up to <paramref name="revisionMax"/>, at which a compaction keeps <paramref name="bytes"/>
    /// of history, and as little more as whole revisions allow. One call examines a limited number of rows. If they do
    /// not suffice, it returns null, and the next call continues the search.
    /// </summary>
    long? FindCompactionKeeping(long bytes, long revisionMax);

    /// <summary>
    /// Asks the next maintenance to return the disk space of dropped rows, even if space is not short. Thread-safe.
    /// </summary>
    void RequestShrink();

    /// <summary>
    /// Sets the value of <see cref="BytesUsed"/> above which maintenance reclaims unused space more aggressively.
    /// Thread-safe.
    /// </summary>
    void LimitWaste(long bytesUsed);

    /// <summary>
    /// Allows the engine to use the storage formats of a <see cref="ClusterVersion"/>, from the next write on.
    /// </summary>
    void UseClusterVersion(int version);

    /// <summary>
    /// Gets the newest row of a key, including staged changes. Returns false if the key does not exist or is deleted.
    /// </summary>
    /// <param name="row">The row. Its spans stay valid only until the writer thread's next call to the engine.</param>
    bool TryGetNewest(ReadOnlySpan<byte> key, out Row row);

    /// <summary>
    /// Visits the latest version of each key in a range, in key order, including changes that are staged but not yet
    /// published.
    /// </summary>
    void ScanNewest<TVisitor>(in KeyRange range, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct;

    /// <summary>
    /// The number of keys in a large range that was counted before, including staged changes. Null if only a scan can
    /// tell.
    /// </summary>
    long? FindNewestCount(in KeyRange range) => null;

    /// <summary>Stages a new version of a key. Its revision is above all earlier ones.</summary>
    void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RowHeader header);

    /// <summary>Stages a tombstone for an existing key.</summary>
    void Delete(ReadOnlySpan<byte> key, Revision revision);

    /// <summary>
    /// Stages a compaction, which drops every row superseded at or before <paramref name="revision"/> and every
    /// tombstone before it. The engine may drop them incrementally.
    /// </summary>
    void Compact(long revision);

    /// <summary>
    /// Registers a callback that is invoked, on any thread, when a read through a view detects corruption. The callback
    /// is needed because the exception reaches only the code that was reading, and would not stop the node.
    /// </summary>
    void TellOfDamage(Action<EngineCorruptException> tell);

    /// <summary>Ensures that the disk has enough free space. Thread-safe.</summary>
    /// <exception cref="System.IO.IOException">
    /// The free space is less than the engine's next files may need. The HResult is ENOSPC.
    /// </exception>
    void DemandRoom();

    /// <summary>
    /// Throws unless the disk has the free space that <see cref="Flush"/> would need now. This is a weaker check than
    /// <see cref="DemandRoom"/>.
    /// </summary>
    void DemandRoomToFlush();

    /// <summary>
    /// Returns the free disk space beyond what the engine needs to store, delete and reclaim its present data, in
    /// bytes. It is negative if the engine lacks space, and <see cref="long.MaxValue"/> if it needs none. Thread-safe.
    /// </summary>
    long MeasureSpareDisk();

    /// <summary>Atomically makes all staged changes visible to new views, together with their log index.</summary>
    void Publish(LogIndex applied, long revision);

    /// <summary>
    /// Does a bounded amount of background work, such as dropping old rows. Returns false if no work is left.
    /// </summary>
    bool DoMaintenance();

    /// <summary>Makes the published state durable, if the engine can, and waits for the disk. Thread-safe.</summary>
    /// <returns>The log index that will survive a power failure; 0 for an in-memory engine.</returns>
    LogIndex Flush();

    /// <summary>
    /// Opens a read-only view of the last published state. It is cheap and never blocks the writer, but the view
    /// retains memory until it is disposed. Thread-safe.
    /// </summary>
    IEngineView OpenView();

    /// <summary>
    /// Empties the engine before a snapshot is loaded. The change must not be visible to new views until the next
    /// <c>Publish</c>, and must not affect views that are already open.
    /// </summary>
    void Clear();

    /// <summary>
    /// Frees the memory of the published rows early, before <see cref="Clear"/> and a snapshot load. Views opened
    /// between this call and the next publish must not be read. Views that are already open remain valid.
    /// </summary>
    void Discard();

    /// <summary>
    /// Loads one row of a snapshot. Rows, including tombstones, arrive sorted by key and then revision, which makes
    /// this faster than <see cref="Put"/>. <see cref="Publish"/> completes the load.
    /// </summary>
    void Load(in Row row);

    /// <summary>Sets the compacted revision of a loaded snapshot.</summary>
    void LoadCompacted(long revision);

    /// <summary>
    /// Whether the engine persists its rows across restarts. If so, it also persists records (sessions, leases and
    /// other metadata), which must be consistent with the rows. An in-memory engine ignores the record methods.
    /// </summary>
    bool KeepsRecords { get; }

    /// <summary>Stages a metadata record, replacing any with the same id.</summary>
    void PutRecord(RecordTable table, ReadOnlySpan<byte> id, ReadOnlySpan<byte> content);

    /// <summary>Stages the deletion of a record, if it exists.</summary>
    void DeleteRecord(RecordTable table, ReadOnlySpan<byte> id);

    /// <summary>
    /// Reads the records of a table in ascending id order, including changes that are staged but not yet published.
    /// </summary>
    void ScanRecords(RecordTable table, RecordRead read);
}

/// <summary>The tables of metadata records. The numeric values are persisted, so add new ones at the end.</summary>
internal enum RecordTable : byte
{
    /// <summary>
    /// A table with a single record: the state hash and the log position that correspond to the stored rows.
    /// </summary>
    State = 0,

    /// <summary>A table with a single record: the cluster's members as of the last applied entry.</summary>
    Members = 1,

    /// <summary>A table with a single record: the active alarms.</summary>
    Alarms = 2,

    Sessions = 3,

    /// <summary>The responses recorded in client sessions.</summary>
    Answers = 4,

    Leases = 5,

    /// <summary>The keys attached to each lease.</summary>
    LeasedKeys = 6,

    /// <summary>Authentication settings, roles, users and tokens.</summary>
    Auth = 7,

    /// <summary>A table with at most one record: the state of the <see cref="Kv.Migration"/>.</summary>
    Migration = 8,

    /// <summary>Each <see cref="Quota"/>, with its current usage.</summary>
    Quotas = 9,
}

/// <summary>Receives a record; its spans are valid during the call.</summary>
internal delegate void RecordRead(ReadOnlySpan<byte> id, ReadOnlySpan<byte> content);

/// <summary>
/// A consistent read-only snapshot of an engine. Threads may use it concurrently, and disposing it twice is harmless.
/// </summary>
internal interface IEngineView : IDisposable
{
    LogIndex Applied { get; }

    long Revision { get; }

    long CompactedRevision { get; }

    /// <summary>
    /// Gets the row of <paramref name="key"/> as of <paramref name="atRevision"/>, which must lie between
    /// <see cref="CompactedRevision"/> and <see cref="Revision"/>, inclusive.
    /// </summary>
    /// <param name="row">Its spans stay valid while the view is open.</param>
    bool TryGet(ReadOnlySpan<byte> key, long atRevision, out Row row);

    /// <summary>Visits live rows of a range in key order as of a revision.</summary>
    void Scan<TVisitor>(in KeyRange range, long atRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct;

    /// <summary>The number of rows that <see cref="Scan"/> would visit.</summary>
    long Count(in KeyRange range, long atRevision) => KeyCounter.Scan(this, range, atRevision);

    /// <summary>Whether <see cref="Count"/> needs no scan for this range at the view's revision.</summary>
    bool KnowsCount(in KeyRange range) => false;

    /// <summary>Visits the live rows of a range as of a revision, in descending key order.</summary>
    /// <returns>False, with nothing visited, if the engine does not support backward scans.</returns>
    bool TryScanBackward<TVisitor>(in KeyRange range, long atRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct => false;

    /// <summary>
    /// Visits all stored rows up to the view's revision, including tombstones, sorted by key and then revision.
    /// Snapshots are written from this scan.
    /// </summary>
    void ScanAll<TVisitor>(ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct;

    /// <summary>
    /// Visits a range's stored rows from <paramref name="fromRevision"/> up to the view's revision, including
    /// tombstones, sorted by key and then revision. Watchers use it to catch up.
    /// </summary>
    /// <param name="fromRevision">At least the compacted revision, or rows are missing.</param>
    void ScanHistory<TVisitor>(in KeyRange range, long fromRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct;

    /// <summary>Like <see cref="ScanHistory"/>, but gives up once it has examined too many rows.</summary>
    /// <param name="steps">The number of rows that the scan may examine. It is reduced by the number examined.</param>
    /// <returns>False if it gave up.</returns>
    bool TryScanHistory<TVisitor>(in KeyRange range, long fromRevision, ref long steps, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        ScanHistory(range, fromRevision, ref visitor);
        return true;
    }

    /// <summary>Visits the same rows as <see cref="ScanHistory"/>, but in revision order.</summary>
    /// <param name="skipsMax">The scan stops after skipping this many changes of keys outside the range.</param>
    /// <returns>
    /// The last revision whose rows were all visited. Null, with nothing visited, if the engine has no index of the
    /// changes from <paramref name="fromRevision"/> on.
    /// </returns>
    long? ScanChanges<TVisitor>(in KeyRange range, long fromRevision, long skipsMax, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct => null;
}

/// <summary>Receives rows; their spans are valid during the call.</summary>
internal interface IRowVisitor
{
    /// <returns>False to stop.</returns>
    bool Visit(in Row row);
}

/// <summary>
/// Identifies a write by the store's revision and the write's index within that revision (etcd's main and sub).
/// </summary>
internal readonly record struct Revision(long Main, int Sub) : IComparable<Revision>
{
    public int CompareTo(Revision other)
    {
        var main = Main.CompareTo(other.Main);
        return main != 0 ? main : Sub.CompareTo(other.Sub);
    }
}

/// <summary>The metadata of one version of a key (as in etcd's KeyValue).</summary>
/// <param name="Mod">Revision of this version.</param>
/// <param name="CreateRevision">The main revision at which the key was last created.</param>
/// <param name="Version">1 when the key is created, and incremented by each write.</param>
/// <param name="Lease">0 for none.</param>
/// <param name="IsTombstone">The key was deleted at <paramref name="Mod"/>; the value is empty.</param>
internal readonly record struct RowHeader(
    Revision Mod, long CreateRevision, long Version, long Lease, bool IsTombstone);

/// <summary>Keys from <see cref="Start"/> (included) to <see cref="End"/> (excluded).</summary>
internal readonly ref struct KeyRange
{
    private KeyRange(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, bool isUnbounded)
    {
        Start = start;
        End = end;
        IsUnbounded = isUnbounded;
    }

    public ReadOnlySpan<byte> Start { get; }

    /// <summary>The exclusive upper bound; meaningless if <see cref="IsUnbounded"/> is true.</summary>
    public ReadOnlySpan<byte> End { get; }

    /// <summary>Whether the range has no upper bound, and so holds every key from <see cref="Start"/> on.</summary>
    public bool IsUnbounded { get; }

    public static KeyRange Between(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end) => new(start, end, false);

    public static KeyRange From(ReadOnlySpan<byte> start) => new(start, default, true);

    /// <summary>Whether <paramref name="key"/>, which is at or after <see cref="Start"/>, is past the end.</summary>
    public bool EndsBefore(ReadOnlySpan<byte> key) => !IsUnbounded && key.SequenceCompareTo(End) >= 0;

    public bool Contains(ReadOnlySpan<byte> key) => key.SequenceCompareTo(Start) >= 0 && !EndsBefore(key);
}

/// <summary>Thrown when an engine's stored data, or a snapshot that is being loaded into it, is corrupt.</summary>
internal sealed class EngineCorruptException(string message) : Exception(message);
