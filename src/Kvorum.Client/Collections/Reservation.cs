namespace Kvorum.Client;

/// <summary>An item that a consumer has reserved.</summary>
/// <param name="OwnerKey">
/// The key that represents the reservation: the marker key under <c>taken/</c>, or the item's own key if the item is
/// <see cref="ItemState.Held"/>.
/// </param>
/// <param name="Item">The item as of the reservation's write.</param>
internal sealed record Reservation(LockOwnerKey OwnerKey, KeyValue Item, Bytes Marker, long Attempt)
{
    public bool IsMarked => OwnerKey.Key == Marker;

    /// <summary>
    /// Starts a transaction that requires the item to be unchanged, and not reserved by another consumer of any
    /// release.
    /// </summary>
    public Transaction Guard() => new Transaction().If(
        Condition.ModRevision(Item.Key, Item.ModRevision),
        Condition.ModRevision(Marker, IsMarked ? OwnerKey.Token : 0));
}
