namespace Kvorum.Kv;

/// <summary>
/// Tracks the remaining capacity of one response, both in bytes of keys and values and in memory with overhead.
/// </summary>
internal struct ResponseBudget(long bytes, long memoryBytes)
{
    /// <summary>The memory that a copied row takes in addition to its key and value.</summary>
    public const int RowOverheadBytes = 128;

    private long _bytesLeft = bytes;

    /// <summary>
    /// A budget with only the fixed limit on key and value bytes. It has no memory limit, so it is the same on every
    /// node.
    /// </summary>
    public static ResponseBudget Fixed => Of(long.MaxValue);

    public long MemoryBytesUsed { get; private set; }

    /// <summary>Whether a requested row was omitted because it did not fit.</summary>
    public bool IsExceeded { get; set; }

    public static ResponseBudget Of(long memoryBytes) => new(RangeQuery.AnswerBytesMax, memoryBytes);

    public readonly bool Fits(long rows, long rowBytes) => rowBytes <= _bytesLeft && FitsMemory(rows, rowBytes);

    public void Take(long rows, long rowBytes)
    {
        _bytesLeft -= rowBytes;
        MemoryBytesUsed += rowBytes + (rows * RowOverheadBytes);
    }

    /// <summary>Copies a row and charges it to the budget. Returns null if it does not fit.</summary>
    /// <param name="isOfRange">False for the previous value of a single key, which counts only against memory.</param>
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
