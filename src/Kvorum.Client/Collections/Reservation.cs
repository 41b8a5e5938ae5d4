namespace Kvorum.Client;

/// <summary>A queue item that a consumer has reserved.</summary>
/// <param name="OwnerKey">
/// The key that represents the reservation: the marker key under <c>taken/</c>, or the item's own key if the item is
/// <see cref="ItemState.Held"/>.
/// </param>
/// <param name="Item">The item as it was when the reservation was written.</param>
internal sealed record Reservation(LockOwnerKey OwnerKey, KeyValue Item, Bytes Marker, long Attempt)
{
    public bool IsMarked => OwnerKey.Key == Marker;

    /// <summary>
    /// Starts a transaction that succeeds only if the item is unchanged and no other consumer has reserved it,
    /// whichever Kvorum release that consumer uses.
    /// </summary>
    public Transaction Guard() => new Transaction().If(
        Condition.ModRevision(Item.Key, Item.ModRevision),
        Condition.ModRevision(Marker, IsMarked ? OwnerKey.Token : 0));
}
