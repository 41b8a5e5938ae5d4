namespace Kvorum.Kv;

/// <summary>Compares keys lexicographically as unsigned bytes, which is the store's key order.</summary>
internal sealed class ByteArrayOrder : IComparer<byte[]>
{
    public static readonly ByteArrayOrder Instance = new();

    public int Compare(byte[]? x, byte[]? y) => x.AsSpan().SequenceCompareTo(y);
}
