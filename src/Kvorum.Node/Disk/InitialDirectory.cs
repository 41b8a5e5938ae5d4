using System.Security.Cryptography;
using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;

namespace Kvorum.Node;

/// <summary>
/// Builds the data directory for a node of a new cluster that starts from an existing state. The directory is locked
/// until this object is disposed.
/// </summary>
internal sealed class InitialDirectory : IDisposable
{
    private readonly NodeOptions _options;
    private readonly FileDisk _disk;
    private readonly DataDirectory _directory;

    private InitialDirectory(NodeOptions options, FileDisk disk, DataDirectory directory)
    {
        _options = options;
        _disk = disk;
        _directory = directory;
    }

    /// <summary>Creates an empty directory and its missing parents so that they survive a power loss.</summary>
    /// <exception cref="IOException">It could not be created.</exception>
    public static void CreateDurably(string path) => new FileDisk().CreateDirectory(path);

    /// <summary>Creates and locks the directory, which must not hold a node's data yet.</summary>
    /// <exception cref="ArgumentException">An option is out of range; the message names it.</exception>
    /// <exception cref="IOException">
    /// The directory holds a node's data, is in use, or could not be created. Do not delete it, since its contents may
    /// belong to another node.
    /// </exception>
    public static InitialDirectory Open(NodeOptions options)
    {
        options.Validate();
        Span<byte> random = stackalloc byte[8];
        RandomNumberGenerator.Fill(random);
        var disk = new FileDisk();
        var directory = DataDirectory.Open(
            disk, options.DataPath, options.ClusterId, new NodeId(options.Node), BitConverter.ToUInt64(random) | 1,
            options.OwnerNote);
        if (directory.IsNew)
        {
            return new InitialDirectory(options, disk, directory);
        }

        directory.Dispose();
        throw new DataDirectoryException(
            $"{options.DataPath}: expected a new directory, found the data of a node. Use another one.");
    }

    /// <summary>
    /// Durably writes the state as a Raft snapshot. Every node of the new cluster must be given the same state. Like a
    /// node that starts with an empty directory, each of them votes only after it has contacted all the others.
    /// </summary>
    /// <exception cref="IOException">The snapshot could not be made durable. Remove the directory.</exception>
    public void Write(KvCapture state) => WriteAt(state, state.Revision);

    /// <param name="revision">The first revision. If it is above the state's, the history is omitted.</param>
    internal void WriteAt(KvCapture state, long revision)
    {
        _directory.RequireVersion(state.ClusterVersion);
        var snapshots = new SnapshotStore(_disk, _directory.SnapshotPath, NodeRecovery.Group);
        using var writer = snapshots.Create(
            new EntryId(NodeRecovery.InitialTerm, state.Applied), NodeRecovery.InitialOf(_options));
        state.WriteAt(writer.Write, revision);
        writer.Publish();
    }

    public void Dispose() => _directory.Dispose();
}
