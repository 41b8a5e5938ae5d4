using Kvorum.Client;

namespace Kvorum.Commands.Undo;

/// <summary>One write that restores a key to its past state.</summary>
/// <param name="Value">The value to write; null to delete the key.</param>
/// <param name="ExpectedRevision">
/// The key's modification revision in the preview; 0 if it was missing. For a move, its create revision.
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
    /// The sort key that orders the changes. Only changes of equal rank share a transaction. A positive rank is the
    /// past revision at which the key was created or queued, so that keys return in their original order. 0 is for
    /// changes whose order does not matter.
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
    /// Builds the conditional write. It applies only if the key is unchanged since the preview. For a move, it applies
    /// only if the key is missing, because <see cref="ToRemoval"/> has deleted it.
    /// </summary>
    public Step ToStep() => Step.Run(new Transaction()
        .If(Condition.ModRevision(Key, IsMove ? 0 : ExpectedRevision))
        .Then(Value is { } value ? Step.Put(Key, value, Lease) : Step.Delete(Key)));

    /// <summary>
    /// Builds the conditional delete that is the first half of a move. It compares the create revision and the value,
    /// because the undo itself may have changed the modification revision by reverting the value.
    /// </summary>
    /// <remarks>
    /// A queue item that a consumer is processing is not moved, because it could otherwise reappear after the consumer
    /// has completed it.
    /// </remarks>
    /// <param name="prefix">
    /// The prefix being undone. The consumer's marker key is checked only if it is under this prefix, because the user
    /// may lack permission for other keys.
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
    /// Builds a put that never runs, to check before a move that the cluster accepts puts. Otherwise an alarm such as
    /// NOSPACE could allow the move's delete and then refuse to recreate the key.
    /// </summary>
    public Step ToProbe() => Step.Run(new Transaction()
        .If(Condition.ModRevision(Key, long.MaxValue))
        .Then(Step.Put(Key, default)));

    public bool IsMetBy(KeyValue? current) => (current?.Value, current?.LeaseId ?? 0) == (Value, Lease);
}
