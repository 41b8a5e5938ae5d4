using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;

namespace Kvorum.Node;

/// <summary>The values that a conversion verified to be equal in the old and the new engine.</summary>
/// <param name="Applied">The last log entry that the converted state includes; 0 if it includes none.</param>
/// <param name="StateHash">The running hash as of that entry.</param>
/// <param name="RowsHash">A checksum over all rows that can be read.</param>
internal sealed record ConversionResult(ulong Applied, long Revision, long KeyCount, ulong StateHash, uint RowsHash);

/// <summary>
/// Converts a stopped node's data between the in-memory engine, which persists through snapshots, and an on-disk
/// engine. The log is unchanged, and the node replays it from the last converted entry.
/// </summary>
internal sealed class EngineConversion : IDisposable
{
    private readonly FileDisk _disk = new();
    private readonly DataDirectory _directory;

    private EngineConversion(string dataPath, string ownerNote)
    {
        var identity = DataDirectory.ReadIdentity(_disk, dataPath);
        ClusterId = identity.ClusterId;
        Node = identity.Node.Value;
        _directory = DataDirectory.Open(_disk, dataPath, ClusterId, identity.Node, identity.Incarnation, ownerNote);
    }

    public ulong ClusterId { get; }

    public ulong Node { get; }

    /// <summary>Locks the data directory, so that no node starts during the conversion.</summary>
    /// <exception cref="IOException">The directory is in use, damaged, or not a node's data directory.</exception>
    public static EngineConversion Open(string dataPath, string ownerNote) => new(dataPath, ownerNote);

    /// <summary>
    /// Writes an on-disk engine's state as a snapshot, then loads the snapshot and compares the two. Afterwards the
    /// engine can be removed.
    /// </summary>
    /// <param name="engine">The node's engine, which stays open.</param>
    /// <param name="progress">Called with the size of each write, in bytes.</param>
    /// <exception cref="EngineCorruptException">
    /// The snapshot differs from the engine, or the engine is damaged. The engine was not changed.
    /// </exception>
    public ConversionResult ToMemory(IEngine engine, Action<long> progress)
    {
        var snapshots = new SnapshotStore(_disk, _directory.SnapshotPath, NodeRecovery.Group);
        var machine = new KvMachine(engine, new KvOptions());
        EngineSnapshots.Restore(machine, snapshots);
        if (snapshots.Newest is not { } newest || machine.Kept is not { Entry: { Index.Value: > 0 } last })
        {
            // No snapshot is needed: the log has never been truncated, so replaying it rebuilds the entire state.
            return ResultOf(machine);
        }

        using (var writer = snapshots.Create(last, EngineSnapshots.MembersOf(machine, newest.Membership)))
        using (var capture = machine.Capture())
        {
            capture.WriteTo(bytes =>
            {
                writer.Write(bytes);
                progress(bytes.Length);
            });
            writer.Publish();
        }

        var copy = new KvMachine(MemoryEngine.Create(), new KvOptions());
        EngineSnapshots.Restore(copy, snapshots);
        var result = Compare(machine, copy);
        copy.Engine.Dispose();
        return result;
    }

    /// <summary>Loads the newest snapshot into a new engine on disk, and compares the two.</summary>
    /// <param name="engine">An empty engine, which stays open.</param>
    /// <param name="progress">Called with the size of each read, in bytes.</param>
    /// <exception cref="EngineCorruptException">
    /// The new engine differs from the snapshot, and must be removed.
    /// </exception>
    public ConversionResult ToDisk(IEngine engine, Action<long> progress)
    {
        var snapshots = new SnapshotStore(_disk, _directory.SnapshotPath, NodeRecovery.Group);
        var machine = new KvMachine(engine, new KvOptions());
        if (snapshots.Newest is not { } newest)
        {
            return ResultOf(machine);
        }

        using (var body = snapshots.OpenBody(newest))
        {
            machine.Restore(
                buffer =>
                {
                    var read = body.Read(buffer);
                    progress(read);
                    return read;
                },
                newest.LastIncluded.Term, MembershipCodec.Encode(newest.Membership));
        }

        engine.Flush();
        var source = new KvMachine(MemoryEngine.Create(), new KvOptions());
        EngineSnapshots.Restore(source, snapshots);
        var result = Compare(source, machine);
        source.Engine.Dispose();
        return result;
    }

    public void Dispose() => _directory.Dispose();

    private static ConversionResult Compare(KvMachine old, KvMachine made)
    {
        var hashesDeltas = old.Engine is IDeltaEngine && made.Engine is IDeltaEngine;
        var expected = ResultOf(old, hashesDeltas);
        var found = ResultOf(made, hashesDeltas);
        return expected == found
            ? found
            : throw new EngineCorruptException(
                $"The engines differ after the conversion: expected {expected}, found {found}. The old engine is "
                + "kept.");
    }

    private static ConversionResult ResultOf(KvMachine machine, bool hashesDeltas = true)
    {
        using var view = machine.Engine.OpenView();
        return new ConversionResult(
            machine.Applied.Value, machine.Revision, machine.Engine.KeyCount, machine.StateHash,
            new HashQuery(0) { HashesDeltas = hashesDeltas }.Execute(view).Hash);
    }
}
