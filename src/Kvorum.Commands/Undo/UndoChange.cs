using Kvorum.Client;

namespace Kvorum.Commands.Undo;

/// <summary>One write that puts a key back.</summary>
/// <param name="Value">Null deletes the key.</param>
/// <param name="Seen">
/// The key's modification revision in the preview; 0 if it was missing. For a move, its create revision.
/// </param>
internal sealed record UndoChange(Bytes Key, Bytes? Value, long Lease, long Seen)
{
    /// <summary>The rank of deletes. With <see cref="Shrinking"/> they make all the room that a quota needs.</summary>
    public const long Deleting = -2;

    /// <summary>The rank of values that are replaced by smaller ones.</summary>
    public const long Shrinking = -1;

    /// <summary>
    /// Changes are made by rising rank, and only those of one rank share a transaction. Above 0 it is the revision that
    /// gave the key its place in the past; 0 is for changes whose order does not matter.
    /// </summary>
    public long Rank { get; init; } = Value is null ? Deleting : 0;

    /// <summary>The key has its value, but is deleted and created again, which puts it behind older items.</summary>
    public bool IsMove { get; init; }

    public bool Recreates => Seen == 0;

    public string Action => Recreates ? "recreate" : Value is null ? "delete" : Rank > 0 ? "move" : "revert";

    public int Size => (2 * Key.Length) + (Value?.Length ?? 0);

    /// <summary>Pairs the keys of two sequences in key order. Either side of a pair may be null.</summary>
    public static async IAsyncEnumerable<(KeyValue? Then, KeyValue? Now)> PairsAsync(
        IAsyncEnumerable<KeyValue> past, IAsyncEnumerable<KeyValue> present)
    {
        var (left, right) = (past.GetAsyncEnumerator(), present.GetAsyncEnumerator());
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

    /// <summary>Succeeds only if the key is as the preview saw it, or has been removed for a move.</summary>
    public Step ToStep() => Step.Run(new Transaction()
        .If(Condition.ModRevision(Key, IsMove ? 0 : Seen))
        .Then(Value is { } value ? Step.Put(Key, value, Lease) : Step.Delete(Key)));

    /// <summary>The first half of a move. A revert may have come before it, so it compares the value.</summary>
    /// <remarks>An item that a consumer has taken stays, or it would come back after its completion.</remarks>
    /// <param name="prefix">The caller may lack the permission for other keys.</param>
    public Step ToRemoval(Bytes prefix) => Step.Run(new Transaction()
        .If([
            Condition.CreateRevision(Key, Seen), Condition.Value(Key, Value.GetValueOrDefault()),
            .. ItemOrder.TakenKeyOf(Key) is { } taken && taken.Span.StartsWith(prefix.Span)
                ? [Condition.Missing(taken)]
                : Array.Empty<Condition>(),
        ])
        .Then(Step.Delete(Key)));

    /// <summary>Never writes. An alarm that would refuse the second half of a move refuses this too.</summary>
    public Step ToProbe() => Step.Run(new Transaction()
        .If(Condition.ModRevision(Key, long.MaxValue))
        .Then(Step.Put(Key, default)));

    public bool IsMetBy(KeyValue? current) => (current?.Value, current?.LeaseId ?? 0) == (Value, Lease);
}
