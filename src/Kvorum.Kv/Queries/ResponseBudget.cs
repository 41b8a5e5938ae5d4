namespace Kvorum.Kv;

/// <summary>
/// Tracks how much more data one response may hold. There are two limits: the total bytes of keys and values, and the
/// memory used, which also includes an overhead per row.
/// </summary>
internal struct ResponseBudget(long bytes, long memoryBytes)
{
    /// <summary>The memory that a copied row takes in addition to its key and value.</summary>
    public const int RowOverheadBytes = 128;

    private long _bytesLeft = bytes;

    /// <summary>
    /// A budget that limits only the total size of a response's keys and values, to a constant. It does not depend on
    /// the available memory, so it gives the same result on every node.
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
    /// <param name="isOfRange">
    /// True for a row of a key range, which counts against both the response size limit and the memory limit. False for
    /// the previous value of a single key, which counts only against the memory limit.
    /// </param>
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
