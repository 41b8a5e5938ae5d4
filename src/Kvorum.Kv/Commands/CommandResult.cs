namespace Kvorum.Kv;

/// <summary>The result of applying a command.</summary>
/// <param name="Revision">The store's revision after the command.</param>
/// <param name="Count">
/// Depends on the command: for example the deleted keys (DeleteRange), the items in the list (Append) or the dropped
/// sessions (ExpireSessions).
/// </param>
/// <param name="Detail">
/// <see cref="KeyValue"/> (Put with ReturnPrevious; null when there was none), <see cref="KeyValue"/>[] (DeleteRange
/// with ReturnPrevious), <see cref="TxnResult"/> (Txn), <see cref="QuotaExcess"/> (a refusal), else null.
/// </param>
public readonly record struct CommandResult(CommandStatus Status, long Revision, long Count = 0, object? Detail = null)
{
    /// <summary>
    /// True if the command was applied but <c>Detail</c> lacks the key-value rows that it should return. This happens
    /// on a retry whose original result was larger than <see cref="KvLimits.RecordedDetailBytesMax"/>, and so was not
    /// recorded in full. It also happens if the rows grew beyond the response size limit after the command was
    /// proposed. A transaction's <see cref="TxnResult.Succeeded"/> is still reported.
    /// </summary>
    public bool IsDetailDropped { get; init; }
}

/// <summary>The result of a transaction.</summary>
/// <param name="Succeeded">Whether all compares held.</param>
/// <param name="Results">
/// One per operation of the branch that ran: <see cref="CommandResult"/> or <see cref="RangeResult"/>.
/// </param>
public sealed record TxnResult(bool Succeeded, IReadOnlyList<object> Results);
