using System.Security.Cryptography;
using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;

namespace Kvorum.Node;

/// <summary>
/// The data directory in the making of a node whose new cluster begins with a state instead of with nothing. Until it
/// is disposed no node can use it.
/// </summary>
public sealed class InitialDirectory : IDisposable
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

    /// <summary>Makes the directory, which must not be a node's yet, and keeps others out.</summary>
    /// <exception cref="ArgumentException">An option is out of range; the message names it.</exception>
    /// <exception cref="IOException">
    /// It is a node's, in use, or could not be made. Whatever is in it may be somebody else's: leave it there.
    /// </exception>
    public static InitialDirectory Open(NodeOptions options)
    {
        options.Validate();
        Span<byte> chance = stackalloc byte[8];
        RandomNumberGenerator.Fill(chance);
        var disk = new FileDisk();
        var directory = DataDirectory.Open(
            disk, options.DataPath, options.ClusterId, new NodeId(options.Node), BitConverter.ToUInt64(chance) | 1,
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
    /// Writes the state as a Raft snapshot; when this returns it is durable. Every node of the cluster needs the same
    /// state, and votes when it has met all the others once, as with an empty directory.
    /// </summary>
    /// <exception cref="IOException">It could not be made durable: remove the directory.</exception>
    public void Write(KvCapture state)
    {
        _directory.RequireVersion(state.ClusterVersion);
        var snapshots = new SnapshotStore(_disk, _directory.SnapshotPath, NodeRecovery.Group);
        using var writer = snapshots.Create(
            new EntryId(NodeRecovery.InitialTerm, state.Applied), NodeRecovery.InitialOf(_options));
        state.WriteTo(writer.Write);
        writer.Publish();
    }

    public void Dispose() => _directory.Dispose();
}
