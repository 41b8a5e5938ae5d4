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
    /// Whether this change is a move: a list or queue item is deleted and recreated with the same value, so that it
    /// sorts after older items that the undo has recreated.
    /// </summary>
    public bool IsMove { get; init; }

    public bool Recreates => ExpectedRevision == 0;

    public string Action => Recreates ? "recreate" : Value is null ? "delete" : Rank > 0 ? "move" : "revert";

    public int Size => (2 * Key.Length) + (Value?.Length ?? 0);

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

    /// <summary>
    /// Builds a conditional write that applies only if the key is unchanged since the undo's preview. If <c>IsMove</c>
    /// is set, the condition is instead that the key is missing, because the step from <see cref="ToRemoval"/> has
    /// already deleted it.
    /// </summary>
    public Step ToStep() => Step.Run(new Transaction()
        .If(Condition.ModRevision(Key, IsMove ? 0 : ExpectedRevision))
        .Then(Value is { } value ? Step.Put(Key, value, Lease) : Step.Delete(Key)));

    /// <summary>
    /// Builds the conditional delete for an item that is moved, which means deleted and then recreated to restore the
    /// order of items. The condition checks the create revision and the value. It cannot check the mod revision,
    /// because the undo itself may have changed that by reverting the value.
    /// </summary>
    /// <remarks>
    /// A queue item that a consumer is processing is not moved, because it could otherwise reappear after the consumer
    /// has completed it.
    /// </remarks>
    /// <param name="prefix">
    /// The key prefix that the undo covers. The marker key that shows that a consumer is processing the item is checked
    /// only if it is under this prefix, because the user may lack permission for other keys.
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
    /// Builds a put whose condition is never true. It is sent before an item is deleted and recreated, to check that
    /// the cluster accepts puts. Otherwise, during an alarm such as NOSPACE, the delete could succeed and the put that
    /// recreates the key could be refused.
    /// </summary>
    public Step ToProbe() => Step.Run(new Transaction()
        .If(Condition.ModRevision(Key, long.MaxValue))
        .Then(Step.Put(Key, default)));

    public bool IsMetBy(KeyValue? current) => (current?.Value, current?.LeaseId ?? 0) == (Value, Lease);
}
