namespace Kvorum.Raft;

/// <summary>The id of a cluster member. It is never 0 and never reused.</summary>
public readonly record struct NodeId(ulong Value) : IComparable<NodeId>
{
    public int CompareTo(NodeId other) => Value.CompareTo(other.Value);

    public override string ToString() => Value.ToString("x", null);
}

/// <summary>
/// The id of a Raft group: one log and its members. A cluster has only group 1, but every message and log record
/// carries the id.
/// </summary>
public readonly record struct GroupId(uint Value)
{
    public override string ToString() => Value.ToString((IFormatProvider?)null);
}

/// <summary>A Raft term (paper §5.1): a logical clock that only rises. 0 before the first election.</summary>
public readonly record struct Term(ulong Value) : IComparable<Term>
{
    public static Term Zero => default;

    public Term Next => new(Value + 1);

    public int CompareTo(Term other) => Value.CompareTo(other.Value);

    public static bool operator <(Term left, Term right) => left.Value < right.Value;

    public static bool operator >(Term left, Term right) => left.Value > right.Value;

    public static bool operator <=(Term left, Term right) => left.Value <= right.Value;

    public static bool operator >=(Term left, Term right) => left.Value >= right.Value;

    public override string ToString() => Value.ToString((IFormatProvider?)null);
}

/// <summary>A position in the log (paper §5.3). The first entry has index 1, and 0 is the position before it.</summary>
public readonly record struct LogIndex(ulong Value) : IComparable<LogIndex>
{
    public static LogIndex Zero => default;

    public LogIndex Next => new(Value + 1);

    /// <summary>The index before this one. Throws for index 0.</summary>
    public LogIndex Previous
    {
        get
        {
            Invariant.Holds(Value > 0, "Index 0 has no predecessor.");
            return new LogIndex(Value - 1);
        }
    }

    /// <summary>This index moved forward by <paramref name="count"/> entries.</summary>
    public LogIndex Plus(ulong count) => new(Value + count);

    /// <summary>How many entries lie in (<paramref name="earlier"/>, this]; 0 when this is not later.</summary>
    public ulong CountSince(LogIndex earlier) => Value > earlier.Value ? Value - earlier.Value : 0;

    public static LogIndex Min(LogIndex left, LogIndex right) => left <= right ? left : right;

    public static LogIndex Max(LogIndex left, LogIndex right) => left >= right ? left : right;

    public int CompareTo(LogIndex other) => Value.CompareTo(other.Value);

    public static bool operator <(LogIndex left, LogIndex right) => left.Value < right.Value;

    public static bool operator >(LogIndex left, LogIndex right) => left.Value > right.Value;

    public static bool operator <=(LogIndex left, LogIndex right) => left.Value <= right.Value;

    public static bool operator >=(LogIndex left, LogIndex right) => left.Value >= right.Value;

    public override string ToString() => Value.ToString((IFormatProvider?)null);
}

/// <summary>An entry's identity: two entries with the same term and index are the same entry (paper §5.3).</summary>
public readonly record struct EntryId(Term Term, LogIndex Index)
{
    /// <summary>The position before the first entry.</summary>
    public static EntryId Start => default;

    /// <summary>
    /// Whether a log that ends with this entry is at least as up to date as one that ends with <paramref name="other"/>
    /// (paper §5.4.1).
    /// </summary>
    public bool IsAtLeastAsUpToDateAs(EntryId other) =>
        Term > other.Term || (Term == other.Term && Index >= other.Index);

    public override string ToString() => $"{Term}/{Index}";
}

/// <summary>The sequence number of a durable write that a replica requested; 0 means none.</summary>
public readonly record struct WriteId(ulong Value) : IComparable<WriteId>
{
    public static WriteId None => default;

    public int CompareTo(WriteId other) => Value.CompareTo(other.Value);

    public static bool operator <(WriteId left, WriteId right) => left.Value < right.Value;

    public static bool operator >(WriteId left, WriteId right) => left.Value > right.Value;

    public static bool operator <=(WriteId left, WriteId right) => left.Value <= right.Value;

    public static bool operator >=(WriteId left, WriteId right) => left.Value >= right.Value;
}
