using System.Text.Unicode;

namespace Kvorum.Server.Documents;

// The response documents of /v1/locks and /v1/queues. Every field name is a single word, so it is the same in camelCase
// and snake_case, and the command-line tool can print the documents unchanged.

/// <param name="Time">
/// The current time on the responding node. Each <see cref="RevisionTime"/> in the items is based on the same clock.
/// </param>
/// <param name="Next">The cursor from which to request the next page; null if all keys were examined.</param>
internal sealed record Listing<T>(DateTimeOffset Time, IReadOnlyList<T> Items, string? Next);

/// <summary>A byte string in JSON: as text if it is valid UTF-8, and otherwise as base64.</summary>
/// <param name="Size">The full length in bytes, even if the text is truncated.</param>
internal sealed record EncodedBytes(string Text, string Encoding, int Size)
{
    public static EncodedBytes Of(ReadOnlySpan<byte> bytes, int bytesMax = int.MaxValue)
    {
        var end = Math.Min(bytes.Length, bytesMax);
        while (end < bytes.Length && end > bytesMax - 3 && (bytes[end] & 0xC0) == 0x80)
        {
            end--; // Do not split a UTF-8 character.
        }

        return Utf8.IsValid(bytes[..end])
            ? new(System.Text.Encoding.UTF8.GetString(bytes[..end]), "utf-8", bytes.Length)
            : new(Convert.ToBase64String(bytes[..end]), "base64", bytes.Length);
    }

    public byte[] ToBytes() =>
        Encoding == "base64" ? Convert.FromBase64String(Text) : System.Text.Encoding.UTF8.GetBytes(Text);
}

/// <summary>A lock, semaphore or election, with the clients that hold it or wait for it.</summary>
/// <param name="Kind">lock, semaphore, reader-writer-lock or election.</param>
/// <param name="Count">The total number of contenders. <paramref name="Contenders"/> lists only the oldest.</param>
/// <param name="Partial">
/// Whether there were too many keys under the name to read them all. The holder is then unknown.
/// </param>
internal sealed record LockReport(
    EncodedBytes Name, string Kind, int Count, bool Partial, IReadOnlyList<Contender> Contenders);

/// <summary>A client that holds or waits for a lock, or is a candidate in an election.</summary>
/// <param name="Id">The last part of the contender's key, NAME/ID.</param>
/// <param name="State">"holds", "waits" or "unknown".</param>
/// <param name="Asked">When the contender's key was created. The revision is the fencing token.</param>
/// <param name="Since">When the contender entered its current state.</param>
/// <param name="Value">The value that an election candidate publishes; null for a lock.</param>
internal sealed record Contender(
    string Id, string Lease, string State, RevisionTime Asked, RevisionTime Since, ClientClaim? Claim,
    EncodedBytes? Value)
{
    /// <summary>The user who owns the lease; null if there is none, or the caller may not see that user.</summary>
    public string? User { get; set; }
}

/// <summary>The description of itself that a client stores in its lock key. The server does not verify it.</summary>
/// <param name="Kvorum">The kind of lock.</param>
/// <param name="Holders">For a semaphore, the maximum number of holders.</param>
internal sealed record ClientClaim(
    string Kvorum, string? Account = null, string? Host = null, string? Process = null, long? Pid = null,
    DateTimeOffset? Time = null, int? Holders = null);

/// <summary>The item counts of a work queue.</summary>
/// <param name="Depth">The number of items, including those that are taken by a consumer or delayed.</param>
/// <param name="Partial">
/// Whether only part of the queue was read. The counts are then lower bounds, and there may be an item older than
/// <c>Oldest</c>.
/// </param>
/// <param name="Letters">The first few items of the dead-letter list.</param>
internal sealed record QueueReport(
    EncodedBytes Name, long Depth, long Taken, long Delayed, long Dead, bool Partial, OldestItem? Oldest,
    IReadOnlyList<DeadItem>? Letters = null);

/// <param name="Id">The last part of the item's key, NAME/dead/ID.</param>
/// <param name="Attempts">
/// The number of processing attempts. Null if a consumer of release 0.4 moved the item to the dead letters.
/// </param>
/// <param name="Error">Why the last attempt failed; null if its consumer did not store that.</param>
internal sealed record DeadItem(
    EncodedBytes Id, RevisionTime Since, long? Attempts, EncodedBytes Value, string? Error = null);

internal sealed record OldestItem(RevisionTime Since, long Attempt, EncodedBytes Value);
