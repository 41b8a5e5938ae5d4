namespace Kvorum.Kv;

/// <summary>
/// A transaction (etcd v3 API, TxnRequest). It runs <paramref name="Then"/> if all compares hold, and
/// <paramref name="Else"/> otherwise. All its writes share one revision.
/// </summary>
/// <remarks>
/// As in etcd, all compares, including nested ones, see the state before the transaction, while reads see the effects
/// of earlier operations. If any operation fails, the transaction changes nothing.
/// </remarks>
public sealed record Txn(
    IReadOnlyList<Compare> Compares, IReadOnlyList<TxnOperation> Then, IReadOnlyList<TxnOperation> Else) : Command
{
    /// <summary>The default limit on the number of compares, and on the operations in each branch.</summary>
    /// <remarks>
    /// As in etcd, a nested transaction's limit is reduced by the size of each enclosing transaction.
    /// </remarks>
    public const int OperationsMax = 128;

    /// <summary>The default limit on the operations and compares of all nesting levels together.</summary>
    /// <remarks>
    /// etcd has no such limit. Without it, nested transactions could contain as many operations as fit in the maximum
    /// command size.
    /// </remarks>
    public const int OperationsTotalMax = 4_096;

    /// <summary>The maximum nesting depth, including the outermost transaction.</summary>
    public const int DepthMax = 16;

    /// <summary>
    /// Computed sizes saturate at this value, so that an oversized transaction cannot overflow the sum.
    /// </summary>
    private const int SizeCeiling = 1 << 29;

    internal const CommandFlags FlagsAllowed = CommandFlags.None;

    internal override CommandKind Kind => CommandKind.Txn;

    internal override CommandFlags BodyFlags => CommandFlags.None;

    /// <summary>Whether no branch writes, in which case the transaction need not go through the log.</summary>
    public bool IsReadOnly => ReadsOnly(Then) && ReadsOnly(Else);

    /// <summary>Whether any branch, at any nesting level, has a put or an append.</summary>
    internal bool HasPuts => PutsIn(Then) || PutsIn(Else);

    /// <summary>Whether a branch, at any level, reads or deletes a range of keys.</summary>
    internal bool HasRanges => Any(static operation =>
        operation is { Range.RangeEnd.IsEmpty: false } or { DeleteRange.RangeEnd.IsEmpty: false }
            or { Txn.HasRanges: true });

    /// <summary>Runs a read-only transaction on a view. Thread-safe.</summary>
    internal CommandResult Execute(IEngineView view) => Execute(view, long.MaxValue);

    /// <summary>Runs a read-only transaction on a view, with a limit on the memory of the response's rows.</summary>
    internal CommandResult Execute(IEngineView view, long memoryBytesMax)
    {
        var state = new ViewState(view) { Budget = ResponseBudget.Of(memoryBytesMax) };
        var result = Run(state, writer: null);
        return state.Budget.IsExceeded ? new CommandResult(CommandStatus.ResponseTooLarge, view.Revision) : result;
    }

    /// <summary>
    /// Whether the transaction, at any nesting level, has a keys-only read that sorts by value. The values count
    /// against the response's size limit, although they are not returned.
    /// </summary>
    internal bool SortsByOmittedValues => Any(static operation =>
        operation.Range is { KeysOnly: true, SortTarget: SortTarget.Value }
        || operation.Txn is { SortsByOmittedValues: true });

    /// <summary>Whether any operation of either branch matches, without descending into nested transactions.</summary>
    internal bool Any(Func<TxnOperation, bool> matches) => Then.Any(matches) || Else.Any(matches);

    internal override int BodySize
    {
        get
        {
            var size = 3 * 2;
            foreach (var compare in Compares)
            {
                size = Math.Min(SizeCeiling, size + compare.EncodedBytes);
            }

            return Math.Min(SizeCeiling, size + BranchSize(Then) + BranchSize(Else));
        }
    }

    internal override void WriteBody(ref ByteWriter output)
    {
        output.U16(Compares.Count);
        foreach (var compare in Compares)
        {
            compare.Write(ref output);
        }

        WriteBranch(Then, ref output);
        WriteBranch(Else, ref output);
    }

    /// <param name="depth">The level of this transaction: 1 for the outer one.</param>
    internal static Txn? Read(ref ByteReader input, int depth)
    {
        if (depth > DepthMax)
        {
            input.Fail();
            return null;
        }

        var compares = new Compare[input.Count(CommandLimits.Ceiling.TxnOperations, Compare.EncodedBytesMin)];
        for (var i = 0; i < compares.Length; i++)
        {
            compares[i] = Compare.Read(ref input);
        }

        var then = ReadBranch(ref input, depth);
        var @else = ReadBranch(ref input, depth);
        return new Txn(compares, then, @else);
    }

    internal override CommandResult Apply(KvTransaction kv) => Run(kv, kv);

    private static bool ReadsOnly(IReadOnlyList<TxnOperation> branch) =>
        branch.All(static operation => operation.Range is not null || operation.Txn is { IsReadOnly: true });

    private static bool PutsIn(IReadOnlyList<TxnOperation> branch) =>
        branch.Any(static operation => operation.TryGetPutKey(out _) || operation.Txn is { HasPuts: true });

    private CommandResult Run(KvState kv, KvTransaction? writer)
    {
        if (TxnKeys.HasDuplicate(this))
        {
            return new CommandResult(CommandStatus.DuplicateKey, kv.Revision);
        }

        using var run = new TxnRun(kv, writer);
        return run.Refuse(this) ?? run.Execute(this);
    }

    private static int BranchSize(IReadOnlyList<TxnOperation> branch)
    {
        var size = 0;
        foreach (var operation in branch)
        {
            size = Math.Min(SizeCeiling, size + operation.EncodedBytes);
        }

        return size;
    }

    private static void WriteBranch(IReadOnlyList<TxnOperation> branch, ref ByteWriter output)
    {
        output.U16(branch.Count);
        foreach (var operation in branch)
        {
            operation.Write(ref output);
        }
    }

    private static TxnOperation[] ReadBranch(ref ByteReader input, int depth)
    {
        var branch = new TxnOperation[input.Count(CommandLimits.Ceiling.TxnOperations, TxnOperation.EncodedBytesMin)];
        for (var i = 0; i < branch.Length; i++)
        {
            if (TxnOperation.Read(ref input, depth) is not { } operation)
            {
                input.Fail();
                return [];
            }

            branch[i] = operation;
        }

        return branch;
    }
}
