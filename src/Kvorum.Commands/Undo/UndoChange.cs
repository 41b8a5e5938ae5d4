using Kvorum.Client;

namespace Kvorum.Commands.Undo;

/// <summary>One write that restores a key to its past state.</summary>
/// <param name="Value">Null deletes the key.</param>
/// <param name="ExpectedRevision">
/// The key's modification revision in the preview; 0 if it was missing. For a move, its create revision.
/// </param>
internal sealed record UndoChange(Bytes Key, Bytes? Value, long Lease, long ExpectedRevision)
{
    /// <summary>
    /// The rank of deletes. They and <see cref="Shrinking"/> changes run first, to free space under a quota.
    /// </summary>
    public const long Deleting = -2;

    /// <summary>The rank of values that are replaced by smaller ones.</summary>
    public const long Shrinking = -1;

    /// <summary>
    /// Changes are applied in order of rank, and only changes of equal rank share a transaction. A positive rank is the
    /// revision that determined the key's past position; 0 is for changes whose order does not matter.
    /// </summary>
    public long Rank { get; init; } = Value is null ? Deleting : 0;

    /// <summary>
    /// Whether the key already has the right value and is only deleted and recreated, to put it after older items.
    /// </summary>
    public bool IsMove { get; init; }

    public bool Recreates => ExpectedRevision == 0;

    public string Action => Recreates ? "recreate" : Value is null ? "delete" : Rank > 0 ? "move" : "revert";

    public int Size => (2 * Key.Length) + (Value?.Length ?? 0);

    /// <summary>Pairs the keys of two sequences in key order. Either side of a pair may be null.</summary>
    public static async IAsyncEnumerable<(KeyValue? Then, KeyValue? Now)> PairsAsync(
        IAsyncEnumerable<KeyValue> past, IAsyncEnumerable<KeyValue> present)
    {
        var left = past.GetAsyncEnumerator();
        var right = present.GetAsyncEnumerator();
        await using var closesLeft = left.ConfigureAwait(false);
        await using var closesRight = right.ConfigureAwait(false);
        var then = await NextAsync(left).ConfigureAwait(false);
        var now = await NextAsync(right).ConfigureAwait(false);
        while (then is not null || now is not null)
        {
            var order = then is null ? 1 : now is null ? -1 : then.Key.CompareTo(now.Key);
            yield return (order <= 0 ? then : null, order >= 0 ? now : null);
            then = order <= 0 ? await NextAsync(left).ConfigureAwait(false) : then;
            now = order >= 0 ? await NextAsync(right).ConfigureAwait(false) : now;
        }

        static async ValueTask<KeyValue?> NextAsync(IAsyncEnumerator<KeyValue> items) =>
            await items.MoveNextAsync().ConfigureAwait(false) ? items.Current : null;
    }

    /// <summary>
    /// Builds the write, which applies only if the key is unchanged since the preview or was removed for a move.
    /// </summary>
    public Step ToStep() => Step.Run(new Transaction()
        .If(Condition.ModRevision(Key, IsMove ? 0 : ExpectedRevision))
        .Then(Value is { } value ? Step.Put(Key, value, Lease) : Step.Delete(Key)));

    /// <summary>
    /// Builds the delete that starts a move. It compares the value, because a revert may have changed the modification
    /// revision.
    /// </summary>
    /// <remarks>An item that a consumer has taken stays, or it would come back after its completion.</remarks>
    /// <param name="prefix">
    /// The undo's prefix. Keys outside it are not checked, because the user may lack permission.
    /// </param>
    public Step ToRemoval(Bytes prefix) => Step.Run(new Transaction()
        .If([
            Condition.CreateRevision(Key, ExpectedRevision), Condition.Value(Key, Value.GetValueOrDefault()),
            .. ItemOrder.TakenKeyOf(Key) is { } taken && taken.Span.StartsWith(prefix.Span)
                ? [Condition.Missing(taken)]
                : Array.Empty<Condition>(),
        ])
        .Then(Step.Delete(Key)));

    /// <summary>
    /// Builds a put whose condition never holds. An alarm that would refuse the second half of a move refuses this put
    /// too.
    /// </summary>
    public Step ToProbe() => Step.Run(new Transaction()
        .If(Condition.ModRevision(Key, long.MaxValue))
        .Then(Step.Put(Key, default)));

    public bool IsMetBy(KeyValue? current) => (current?.Value, current?.LeaseId ?? 0) == (Value, Lease);
}
