using Kvorum.Client;
using Kvorum.Commands.Keys;

namespace Kvorum.Commands.Transactions;

/// <summary>A parsed transaction.</summary>
internal sealed record TxnPlan(
    IReadOnlyList<Condition> If, IReadOnlyList<TxnStep> Then, IReadOnlyList<TxnStep> Else)
{
    public Transaction ToTransaction() => new Transaction()
        .If([.. If])
        .Then([.. Then.Select(step => step.ToStep())])
        .Else([.. Else.Select(step => step.ToStep())]);
}

internal enum TxnStepKind
{
    Put = 0,
    Get = 1,
    Delete = 2,
}

/// <summary>One read or write.</summary>
/// <param name="Key">The key, or the prefix if <paramref name="IsPrefix"/> is set.</param>
internal sealed record TxnStep(TxnStepKind Kind, Bytes Key, bool IsPrefix)
{
    /// <summary>The value that a put writes.</summary>
    public Bytes Value { get; init; }

    /// <summary>The lease of a put; 0 for none.</summary>
    public long LeaseId { get; init; }

    /// <summary>The maximum number of keys that a get returns; null for all.</summary>
    public long? Limit { get; init; }

    /// <summary>Whether a get omits the values.</summary>
    public bool IsKeysOnly { get; init; }

    public string Name => Kind switch
    {
        TxnStepKind.Put => "put",
        TxnStepKind.Get => "get",
        _ => "delete",
    };

    public Step ToStep() => Kind switch
    {
        TxnStepKind.Put => Step.Put(Key, Value, LeaseId),
        TxnStepKind.Get => Step.List(Range, new ListOptions { Limit = Limit, IsKeysOnly = IsKeysOnly }),
        _ => Step.Delete(Range),
    };

    private KeyRange Range => IsPrefix ? KeyRange.Prefix(Key) : KeyRange.Of(Key);

    public override string ToString() => $"{Name} {ByteText.Short(Key)}";
}
