using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <summary>
/// Reads and writes that run atomically, at one revision: the steps of <see cref="Then"/> if every condition
/// holds, and those of <see cref="Else"/> otherwise. A transaction can be committed more than once.
/// </summary>
/// <example>
/// <code>
/// var taken = await client.CommitAsync(new Transaction()
///     .If(Condition.Missing("seat/12"))
///     .Then(Step.Put("seat/12", "Ada"))
///     .Else(Step.Get("seat/12")));
/// </code>
/// </example>
public sealed class Transaction
{
    internal V3.TxnRequest Message { get; } = new();

    /// <summary>Whether both branches consist only of reads.</summary>
    internal bool IsReadOnly => Message.Success.Concat(Message.Failure)
        .All(step => step.RequestCase is V3.RequestOp.RequestOneofCase.RequestRange);

    /// <summary>
    /// Adds conditions to the transaction. A transaction with no conditions always runs its <c>Then</c> steps.
    /// </summary>
    public Transaction If(params ReadOnlySpan<Condition> conditions)
    {
        foreach (var condition in conditions)
        {
            Message.Compare.Add(condition.Message);
        }

        return this;
    }

    /// <summary>Adds steps to run if all conditions hold. A branch may write each key only once.</summary>
    public Transaction Then(params ReadOnlySpan<Step> steps)
    {
        foreach (var step in steps)
        {
            Message.Success.Add(step.Message);
        }

        return this;
    }

    /// <summary>Adds steps to run if any condition fails.</summary>
    public Transaction Else(params ReadOnlySpan<Step> steps)
    {
        foreach (var step in steps)
        {
            Message.Failure.Add(step.Message);
        }

        return this;
    }

    /// <summary>
    /// Returns a copy of this transaction in which neither branch runs unless <paramref name="condition"/> holds. The
    /// copy wraps the original else-branch in a nested transaction (<see cref="Step.Run"/>) that tests the condition
    /// again. If the condition is false, both the outer and the nested result have <c>Succeeded</c> set to false.
    /// </summary>
    internal Transaction OnlyWhile(Condition condition)
    {
        var otherwise = new Transaction().If(condition);
        otherwise.Message.Success.Add(Message.Failure);
        var guarded = new Transaction().If(condition).Else(Step.Run(otherwise));
        guarded.Message.Compare.Add(Message.Compare);
        guarded.Message.Success.Add(Message.Success);
        return guarded;
    }
}

/// <summary>One read or write of a <see cref="Transaction"/>.</summary>
public sealed class Step
{
    private Step(V3.RequestOp message) => Message = message;

    internal V3.RequestOp Message { get; }

    /// <summary>Writes a key.</summary>
    /// <param name="leaseId">The lease to attach the key to; 0 for none.</param>
    public static Step Put(Bytes key, Bytes value, long leaseId = 0) => new(new V3.RequestOp
    {
        RequestPut = new V3.PutRequest { Key = Messages.ToPb(key), Value = Messages.ToPb(value), Lease = leaseId },
    });

    /// <summary>Reads a key.</summary>
    public static Step Get(Bytes key) => List(KeyRange.Of(key));

    /// <summary>Reads a range of keys.</summary>
    public static Step List(KeyRange range, ListOptions? options = null) => new(new V3.RequestOp
    {
        RequestRange = Messages.ToPb(range, options),
    });

    /// <summary>Deletes a key.</summary>
    public static Step Delete(Bytes key) => Delete(KeyRange.Of(key));

    /// <summary>Deletes a range of keys.</summary>
    public static Step Delete(KeyRange range) => new(new V3.RequestOp
    {
        RequestDeleteRange = new V3.DeleteRangeRequest
        {
            Key = Messages.ToPb(range.From),
            RangeEnd = Messages.ToPb(range.End),
        },
    });

    /// <summary>
    /// Runs a nested transaction. Its conditions are evaluated on the state before the outermost transaction.
    /// </summary>
    public static Step Run(Transaction transaction)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        return new Step(new V3.RequestOp { RequestTxn = transaction.Message });
    }

    /// <summary>Rewrites an existing key without changing its value or lease, which increments its version.</summary>
    internal static Step Touch(Bytes key) => new(new V3.RequestOp
    {
        RequestPut = new V3.PutRequest { Key = Messages.ToPb(key), IgnoreValue = true, IgnoreLease = true },
    });
}

/// <summary>The result of a <see cref="Transaction"/>.</summary>
/// <param name="Succeeded">Every condition held.</param>
/// <param name="Revision">The store's revision after the transaction.</param>
/// <param name="Steps">
/// One result for each step of the branch taken, in order. The cluster does not store a response larger than 64 KiB for
/// retries. If such a response is lost, the node rebuilds the results from the keys' history. If it cannot, the call
/// fails although the transaction was applied.
/// </param>
public sealed record TransactionResult(bool Succeeded, long Revision, IReadOnlyList<StepResult> Steps)
{
    internal static TransactionResult FromPb(V3.TxnResponse pb) => FromPb(pb, pb.Header.Revision);

    private static TransactionResult FromPb(V3.TxnResponse pb, long revision) => new(
        pb.Succeeded, revision, [.. pb.Responses.Select(response => response.ResponseCase switch
        {
            V3.ResponseOp.ResponseOneofCase.ResponseRange =>
                new StepResult([.. response.ResponseRange.Kvs.Select(Messages.FromPb)], 0),
            V3.ResponseOp.ResponseOneofCase.ResponseDeleteRange =>
                new StepResult([], response.ResponseDeleteRange.Deleted),
            V3.ResponseOp.ResponseOneofCase.ResponseTxn =>
                new StepResult([], 0) { Inner = FromPb(response.ResponseTxn, revision) },
            _ => new StepResult([], 0),
        })]);
}

/// <summary>The result of one <see cref="Step"/>.</summary>
/// <param name="Items">What a read found; empty for a write.</param>
/// <param name="DeletedCount">The number of keys that a delete removed.</param>
public sealed record StepResult(IReadOnlyList<KeyValue> Items, long DeletedCount)
{
    /// <summary>The key that a <see cref="Step.Get"/> read; null if it was missing.</summary>
    public KeyValue? Item => Items.Count > 0 ? Items[0] : null;

    /// <summary>The result of the nested transaction of a <see cref="Step.Run"/>; null for other steps.</summary>
    public TransactionResult? Inner { get; init; }
}
