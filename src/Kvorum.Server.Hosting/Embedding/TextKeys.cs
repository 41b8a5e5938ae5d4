using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Hosting.Embedding;

namespace Kvorum.Server;

/// <summary>Reads and writes UTF-8 text keys and values on an embedded node.</summary>
/// <remarks>
/// Each call waits at most <see cref="KvorumOptions.RequestTimeout"/> for a leader or a quorum. Cancelling ends the
/// wait but does not withdraw a write. Cluster failures throw a <see cref="KvorumException"/>, whose
/// <see cref="KvorumException.IsSafeToRetry"/> is true if the call certainly had no effect. Keys have 1 to 65,535 bytes
/// and values by default at most 1.5 MiB; other sizes throw <see cref="ArgumentException"/>.
/// </remarks>
public static class TextKeys
{
    /// <summary>Reads a value as text; returns null if the key does not exist.</summary>
    /// <param name="consistency">
    /// <see cref="Consistency.Linearizable"/> sees every write acknowledged earlier on any node.
    /// <see cref="Consistency.Local"/> reads this node's possibly stale state without using the network.
    /// </param>
    /// <exception cref="ReadTimeoutException">No quorum confirmed a linearizable read in time.</exception>
    /// <exception cref="System.Text.DecoderFallbackException">The value is not valid UTF-8.</exception>
    public static async Task<string?> GetTextAsync(
        this IKvorum kvorum, string key, Consistency consistency = Consistency.Linearizable,
        CancellationToken cancellationToken = default) =>
        await KeyCalls.FindAsync(kvorum, key, consistency, cancellationToken).ConfigureAwait(false) is { } found
            ? KeyCalls.Utf8.GetString(found.Value)
            : null;

    /// <summary>
    /// Reads a value as text with its revision, for <see cref="TryPutTextAsync"/> and <see cref="TryDeleteAsync"/>;
    /// returns null if the key does not exist.
    /// </summary>
    public static async Task<Versioned<string>?> FindTextAsync(
        this IKvorum kvorum, string key, Consistency consistency = Consistency.Linearizable,
        CancellationToken cancellationToken = default) =>
        await KeyCalls.FindAsync(kvorum, key, consistency, cancellationToken).ConfigureAwait(false) is { } found
            ? new Versioned<string>(KeyCalls.Utf8.GetString(found.Value), found.ModRevision)
            : null;

    /// <summary>Writes a text value. Completes when a majority has it on disk and this node has applied it.</summary>
    /// <returns>The revision of the write.</returns>
    /// <exception cref="NoLeaderException">No leader was available in time; nothing was changed.</exception>
    /// <exception cref="OutcomeUnknownException">The write may have been applied, or may still be.</exception>
    /// <exception cref="CommandRefusedException">An alarm forbids it; nothing was changed.</exception>
    public static Task<long> PutTextAsync(
        this IKvorum kvorum, string key, string value, CancellationToken cancellationToken = default) =>
        KeyCalls.PutAsync(kvorum, key, KeyCalls.Utf8.GetBytes(value), cancellationToken);

    /// <summary>Writes a text value if the key is unchanged since a revision (compare-and-swap).</summary>
    /// <param name="expectedRevision">
    /// The revision from <see cref="FindTextAsync"/>; 0 if the key must not exist.
    /// </param>
    /// <returns>False if the key's revision differs; nothing was changed.</returns>
    /// <exception cref="OutcomeUnknownException">The write may have been applied, or may still be.</exception>
    public static Task<bool> TryPutTextAsync(
        this IKvorum kvorum, string key, string value, long expectedRevision,
        CancellationToken cancellationToken = default) =>
        KeyCalls.TryAsync(
            kvorum, key, expectedRevision,
            new TxnOperation { Put = new Put(KeyCalls.BytesOf(key), KeyCalls.Utf8.GetBytes(value)) },
            cancellationToken);

    /// <summary>Deletes a key unconditionally. Fails like <see cref="PutTextAsync"/>.</summary>
    /// <returns>Whether the key existed.</returns>
    public static Task<bool> DeleteAsync(
        this IKvorum kvorum, string key, CancellationToken cancellationToken = default) =>
        KeyCalls.DeleteAsync(kvorum, key, cancellationToken);

    /// <summary>Deletes a key if it is unchanged since a revision.</summary>
    /// <param name="expectedRevision">The revision from <see cref="FindTextAsync"/>.</param>
    /// <returns>False if the key's revision differs; nothing was changed.</returns>
    public static Task<bool> TryDeleteAsync(
        this IKvorum kvorum, string key, long expectedRevision, CancellationToken cancellationToken = default) =>
        KeyCalls.TryAsync(
            kvorum, key, expectedRevision,
            new TxnOperation { DeleteRange = new DeleteRange(KeyCalls.BytesOf(key), default) }, cancellationToken);
}
