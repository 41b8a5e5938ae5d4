namespace Kvorum.Kv;

/// <summary>What the rest of one response may hold: bytes of keys and values, and memory with all overhead.</summary>
internal struct ResponseBudget(long bytes, long memoryBytes)
{
    /// <summary>The memory that a copied row takes beside its key and value.</summary>
    public const int RowOverheadBytes = 128;

    private long _bytesLeft = bytes;

    /// <summary>The same on every node, whatever its memory.</summary>
    public static ResponseBudget Fixed => Of(long.MaxValue);

    public long MemoryBytesUsed { get; private set; }

    /// <summary>A row that was asked for has been left out.</summary>
    public bool IsExceeded { get; set; }

    public static ResponseBudget Of(long memoryBytes) => new(RangeQuery.AnswerBytesMax, memoryBytes);

    public readonly bool Fits(long rows, long rowBytes) => rowBytes <= _bytesLeft && FitsMemory(rows, rowBytes);

    public void Take(long rows, long rowBytes)
    {
        _bytesLeft -= rowBytes;
        MemoryBytesUsed += rowBytes + (rows * RowOverheadBytes);
    }

    /// <summary>Null when the row does not fit.</summary>
    /// <param name="isOfRange">The previous value of a single key counts against memory only.</param>
    public KeyValue? TryCopy(in Row row, bool isOfRange)
    {
        var rowBytes = row.Key.Length + row.ValueLength;
        if (!(isOfRange ? Fits(1, rowBytes) : FitsMemory(1, rowBytes)))
        {
            IsExceeded = true;
            return null;
        }

        _bytesLeft -= isOfRange ? rowBytes : 0;
        MemoryBytesUsed += rowBytes + RowOverheadBytes;
        return KeyValue.Of(row, row.CopyValue());
    }

    private readonly bool FitsMemory(long rows, long rowBytes) =>
        MemoryBytesUsed + rowBytes + (rows * RowOverheadBytes) <= memoryBytes;
}
