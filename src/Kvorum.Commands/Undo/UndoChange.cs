using Kvorum.Client;

namespace Kvorum.Commands.Undo;

/// <summary>One write that restores a key to its past state.</summary>
/// <param name="Value">The value to write; null to delete the key.</param>
/// <param name="ExpectedRevision">
/// The key's mod revision at the time of the undo's preview; 0 if the key did not exist. If <c>IsMove</c> is set, it is
/// the key's create revision instead.
/// </param>
internal sealed record UndoChange(Bytes Key, Bytes? Value, long Lease, long ExpectedRevision)
{
    /// <summary>
    /// The <see cref="Rank"/> of deletes, which are applied first. Deletes and <see cref="Shrinking"/> changes precede
    /// all others, to free space under a quota.
    /// </summary>
    public const long Deleting = -2;

    /// <summary>
    /// The <see cref="Rank"/> of changes that replace a value with a smaller one, which run right after the deletes.
    /// </summary>
    public const long Shrinking = -1;

    /// <summary>
    /// The sort key that determines the order in which the changes are applied. Only changes of equal rank share a
    /// transaction. A positive rank is the revision at which the key was originally created or enqueued, so that keys
    /// are recreated in their original order. Rank 0 is for changes whose order does not matter.
    /// </summary>
    public long Rank { get; init; } = Value is null ? Deleting : 0;

    /// <summary>
    /// Whether this change is a move: a list or queue item is written again with the same value, so that it
    /// sorts after older items that the undo has recreated.
    /// </summary>
    public bool IsMove { get; init; }

    /// <summary>The key that holds the value after the change.</summary>
    public Bytes MovedKey => IsMove ? MovedItems.KeyAfterMove(Key) : Key;

    public bool Recreates => ExpectedRevision == 0;

    public string Action => Recreates ? "recreate" : Value is null ? "delete" : Rank > 0 ? "move" : "revert";

    /// <summary>The bytes of keys and values in the change's conditions and operations.</summary>
    public int Size => ((IsMove ? 6 : 2) * Key.Length) + ((IsMove ? 2 : 1) * (Value?.Length ?? 0));

    /// <summary>
    /// Joins two key-ordered sequences by key. One side of a pair is null if the key is only in the other sequence.
    /// </summary>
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

    /// <summary>Builds a conditional write that applies only if the key is unchanged since the preview.</summary>
    public Step ToStep() => Step.Run(new Transaction()
        .If(Condition.ModRevision(Key, ExpectedRevision))
        .Then(Value is { } value ? Step.Put(Key, value, Lease) : Step.Delete(Key)));

    /// <summary>
    /// Builds a move, which deletes the item and puts it under its <see cref="MovedKey"/> in one transaction. The
    /// condition checks the create revision and the value. The preview's mod revision would not do, because the undo
    /// itself may have changed that by reverting the value.
    /// </summary>
    /// <remarks>
    /// A queue item that a consumer is processing is not moved, because it could otherwise reappear after the consumer
    /// has completed it.
    /// </remarks>
    /// <param name="prefix">
    /// The key prefix that the undo covers. The marker key that shows that a consumer is processing the item is checked
    /// only if it is under this prefix, because the user may lack permission for other keys.
    /// </param>
    /// <param name="checkedRevision">A mod revision at which the item has the value, to compare instead of it.</param>
    public Step ToMove(Bytes prefix, long? checkedRevision = null)
    {
        var value = Value.GetValueOrDefault();
        var to = MovedKey;
        var move = new Transaction().If(
            Condition.CreateRevision(Key, ExpectedRevision),
            checkedRevision is { } revision ? Condition.ModRevision(Key, revision) : Condition.Value(Key, value));
        if (ItemOrder.TakenKeyOf(Key) is { } taken && taken.Span.StartsWith(prefix.Span))
        {
            move.If(Condition.Missing(taken));
        }

        return Step.Run(to == Key
            ? move.Then(Step.Put(Key, value))
            : move.If(Condition.Missing(to)).Then(Step.Delete(Key), Step.Put(to, value)));
    }

    public bool IsMetBy(KeyValue? current) => (current?.Value, current?.LeaseId ?? 0) == (Value, Lease);
}
