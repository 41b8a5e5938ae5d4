namespace Kvorum.Kv;

/// <summary>The field of a key that is compared (etcd v3 API, Compare.CompareTarget, with etcd's numbers).</summary>
public enum CompareTarget : byte
{
    Version = 0,
    CreateRevision = 1,
    ModRevision = 2,
    Value = 3,
    Lease = 4,
}

/// <summary>The comparison operator (etcd v3 API, Compare.CompareResult, with etcd's numbers).</summary>
public enum CompareOperator : byte
{
    Equal = 0,
    Greater = 1,
    Less = 2,
    NotEqual = 3,
}

/// <summary>
/// A condition on a key, or on every key of a range. For a missing key, the version, revisions and lease are 0, and any
/// comparison of the value is false.
/// </summary>
public sealed record Compare(ReadOnlyMemory<byte> Key, CompareTarget Target, CompareOperator Operator)
{
    /// <summary>
    /// The minimum encoded size of a comparison. The decoder uses it to reject, before allocating memory, a comparison
    /// count that the remaining bytes could not hold.
    /// </summary>
    internal const int EncodedBytesMin = 2 + 2 + 2 + 4;

    public ReadOnlyMemory<byte> RangeEnd { get; init; }

    /// <summary>The operand for every target except <see cref="CompareTarget.Value"/>.</summary>
    public long Number { get; init; }

    /// <summary>The operand for <see cref="CompareTarget.Value"/>.</summary>
    public ReadOnlyMemory<byte> Value { get; init; }

    internal int EncodedBytes =>
        2 + 2 + 2 + Key.Length + RangeEnd.Length + (Target == CompareTarget.Value ? 4 + Value.Length : 8);

    internal void Write(ref ByteWriter output)
    {
        output.U8((byte)Target);
        output.U8((byte)Operator);
        output.U16(Key.Length);
        output.U16(RangeEnd.Length);
        output.Bytes(Key.Span);
        output.Bytes(RangeEnd.Span);
        if (Target == CompareTarget.Value)
        {
            output.Length(Value.Length);
            output.Bytes(Value.Span);
        }
        else
        {
            output.I64(Number);
        }
    }

    internal static Compare Read(ref ByteReader input)
    {
        var target = (CompareTarget)input.U8AtMost((byte)CompareTarget.Lease);
        var @operator = (CompareOperator)input.U8AtMost((byte)CompareOperator.NotEqual);
        var keyLength = input.U16();
        var endLength = input.U16();
        var compare = new Compare(input.Memory(keyLength), target, @operator) { RangeEnd = input.Memory(endLength) };
        return target == CompareTarget.Value
            ? compare with { Value = input.Memory(input.Length(CommandLimits.Ceiling.ValueBytes)) }
            : compare with { Number = input.I64() };
    }

    /// <summary>Whether the condition holds in the given state.</summary>
    internal bool Holds(KvState kv)
    {
        var tally = new WorkTally(long.MaxValue);
        return Holds(kv, ref tally);
    }

    /// <param name="tally">
    /// Counts the rows examined. If the count exceeds the tally's limit, evaluation stops and the method returns false.
    /// </param>
    internal bool Holds(KvState kv, ref WorkTally tally)
    {
        if (RangeEnd.IsEmpty)
        {
            return kv.TryGet(Key.Span, out var row) ? HoldsFor(row, ref tally) : HoldsForNothing();
        }

        var visitor = new EveryRow(this, tally);
        kv.Scan(Ranges.Of(Key.Span, RangeEnd.Span), ref visitor);
        tally = visitor.Tally;
        return visitor.IsEmpty ? HoldsForNothing() : visitor.IsHolding;
    }

    private bool HoldsFor(in Row row, ref WorkTally tally) =>
        tally.Add(row.Key.Length + (Target == CompareTarget.Value ? row.ValueLength : 0)) && HoldsFor(row);

    private bool HoldsFor(in Row row)
    {
        var order = Target switch
        {
            CompareTarget.Version => row.Header.Version.CompareTo(Number),
            CompareTarget.CreateRevision => row.Header.CreateRevision.CompareTo(Number),
            CompareTarget.ModRevision => row.Header.Mod.Main.CompareTo(Number),
            CompareTarget.Lease => row.Header.Lease.CompareTo(Number),
            _ => row.Value.SequenceCompareTo(Value.Span),
        };
        return HoldsForOrder(order);
    }

    /// <summary>
    /// Evaluates the comparison for a missing key. As in etcd, its numeric fields are 0, and every comparison of its
    /// value is false.
    /// </summary>
    private bool HoldsForNothing() => Target != CompareTarget.Value && HoldsForOrder(0L.CompareTo(Number));

    private bool HoldsForOrder(int order) => Operator switch
    {
        CompareOperator.Equal => order == 0,
        CompareOperator.Greater => order > 0,
        CompareOperator.Less => order < 0,
        _ => order != 0,
    };

    private struct EveryRow(Compare compare, WorkTally tally) : IRowVisitor
    {
        public WorkTally Tally = tally;

        public bool IsEmpty { get; private set; } = true;

        public bool IsHolding { get; private set; } = true;

        public bool Visit(in Row row)
        {
            if (row.Header.IsTombstone)
            {
                return true;
            }

            IsEmpty = false;
            IsHolding = compare.HoldsFor(row, ref Tally);
            return IsHolding;
        }
    }
}
