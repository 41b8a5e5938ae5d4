using System.Text;

namespace Kvorum.Client;

/// <summary>A key or value: raw bytes, or text encoded as UTF-8.</summary>
/// <remarks>An array or memory is not copied, so do not modify it while a call is in progress.</remarks>
public readonly struct Bytes : IEquatable<Bytes>, IComparable<Bytes>
{
    public Bytes(ReadOnlyMemory<byte> memory) => Memory = memory;

    public ReadOnlyMemory<byte> Memory { get; }

    public ReadOnlySpan<byte> Span => Memory.Span;

    public int Length => Memory.Length;

    public bool IsEmpty => Memory.IsEmpty;

    public static implicit operator Bytes(string text) => FromText(text);

    public static implicit operator Bytes(byte[] bytes) => new(bytes);

    public static implicit operator Bytes(ReadOnlyMemory<byte> bytes) => new(bytes);

    public static bool operator ==(Bytes left, Bytes right) => left.Equals(right);

    public static bool operator !=(Bytes left, Bytes right) => !left.Equals(right);

    public static bool operator <(Bytes left, Bytes right) => left.CompareTo(right) < 0;

    public static bool operator >(Bytes left, Bytes right) => left.CompareTo(right) > 0;

    public static bool operator <=(Bytes left, Bytes right) => left.CompareTo(right) <= 0;

    public static bool operator >=(Bytes left, Bytes right) => left.CompareTo(right) >= 0;

    public static Bytes FromText(string text) => new(Encoding.UTF8.GetBytes(text));

    public byte[] ToArray() => Memory.ToArray();

    /// <summary>Compares as unsigned bytes, which is the order of keys in the store.</summary>
    public int CompareTo(Bytes other) => Span.SequenceCompareTo(other.Span);

    public bool Equals(Bytes other) => Span.SequenceEqual(other.Span);

    public override bool Equals(object? obj) => obj is Bytes other && Equals(other);

    public override int GetHashCode()
    {
        var hash = default(HashCode);
        hash.AddBytes(Span);
        return hash.ToHashCode();
    }

    /// <summary>Decodes the bytes as UTF-8, replacing invalid sequences with U+FFFD.</summary>
    public override string ToString() => Encoding.UTF8.GetString(Span);
}
