using System.Buffers.Binary;

namespace Kvorum.RocksDb;

/// <summary>The cluster and node that own an engine's directory.</summary>
internal readonly record struct EngineIdentity(ulong ClusterId, ulong Node)
{
    internal byte[] Encode()
    {
        var bytes = new byte[16];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, ClusterId);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(8), Node);
        return bytes;
    }

    /// <exception cref="IOException">The directory belongs to another node. The message names both nodes.</exception>
    internal void EnsureMatches(ReadOnlySpan<byte> stored, string path)
    {
        var found = new EngineIdentity(
            BinaryPrimitives.ReadUInt64LittleEndian(stored), BinaryPrimitives.ReadUInt64LittleEndian(stored[8..]));
        if (found != this)
        {
            throw new IOException(
                $"{path}: expected the engine of node {Node:x} in cluster {ClusterId:x}, found that of node "
                + $"{found.Node:x} in cluster {found.ClusterId:x}. Was the directory copied? Each node needs its own.");
        }
    }
}
