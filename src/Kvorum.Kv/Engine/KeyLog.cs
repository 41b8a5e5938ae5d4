using System.Buffers.Binary;

namespace Kvorum.Kv;

/// <summary>
/// A fixed-size log of the keys created or deleted after a given revision. One thread appends while others read.
/// </summary>
internal sealed class KeyLog(long after, int bytesMax)
{
    /// <summary>The size of an entry's header: the revision (negated for a deletion) and the key's length.</summary>
    private const int HeaderBytes = sizeof(long) + sizeof(int);

    private readonly byte[] _bytes = LargeArray.Allocate(bytesMax);
    private volatile int _length;

    public long After => after;

    public bool TryAppend(ReadOnlySpan<byte> key, long revision, bool isCreated)
    {
        var free = _bytes.AsSpan(_length);
        if (free.Length < HeaderBytes + key.Length)
        {
            return false;
        }

        BinaryPrimitives.WriteInt64LittleEndian(free, isCreated ? revision : -revision);
        BinaryPrimitives.WriteInt32LittleEndian(free[sizeof(long)..], key.Length);
        key.CopyTo(free[HeaderBytes..]);
        _length += HeaderBytes + key.Length;
        return true;
    }

    /// <summary>Reads the entry at an offset, and moves the offset past it. False at the end.</summary>
    public bool TryRead(scoped ref int offset, out ReadOnlySpan<byte> key, out long revision, out bool isCreated)
    {
        if (offset >= _length)
        {
            key = default;
            revision = 0;
            isCreated = false;
            return false;
        }

        var entry = _bytes.AsSpan(offset);
        var signed = BinaryPrimitives.ReadInt64LittleEndian(entry);
        key = entry.Slice(HeaderBytes, BinaryPrimitives.ReadInt32LittleEndian(entry[sizeof(long)..]));
        revision = Math.Abs(signed);
        isCreated = signed > 0;
        offset += HeaderBytes + key.Length;
        return true;
    }
}
