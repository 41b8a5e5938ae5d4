using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>Keys and values as text (UTF-8), straight in this process: no network but between the nodes.</summary>
/// <remarks>
/// Each call waits at most <see cref="KvorumOptions.RequestTimeout"/> for a leader or a quorum and fails then;
/// cancelling stops the waiting, not a change that is under way.
/// Every failure is a <see cref="KvorumException"/>, whose <see cref="KvorumException.IsSafeToRetry"/>
/// says whether nothing has happened for sure. Keys have 1 to 65,535 bytes, values 1.5 MiB by default; others are an
/// <see cref="ArgumentException"/>.
/// </remarks>
public static class TextKeys
{
    /// <summary>The text under a key; null when there is no such key.</summary>
    /// <param name="consistency">
    /// <see cref="Consistency.Linearizable"/> sees every change acknowledged before, wherever it was made;
    /// <see cref="Consistency.Local"/> is what this node has applied, at once and without the others.
    /// </param>
    /// <exception cref="ReadTimeoutException">No quorum confirmed the read in time; never of a local one.</exception>
    /// <exception cref="System.Text.DecoderFallbackException">The value is no text.</exception>
    public static async Task<string?> GetTextAsync(
        this IKvorum kvorum, string key, Consistency consistency = Consistency.Linearizable,
        CancellationToken cancel = default) =>
        await KeyCalls.FindAsync(kvorum, key, consistency, cancel).ConfigureAwait(false) is { } found
            ? KeyCalls.Utf8.GetString(found.Value)
            : null;

    /// <summary>
    /// The same with the revision that wrote it, for <see cref="TryPutTextAsync"/> and <see cref="TryDeleteAsync"/>.
    /// </summary>
    public static async Task<Versioned<string>?> FindTextAsync(
        this IKvorum kvorum, string key, Consistency consistency = Consistency.Linearizable,
        CancellationToken cancel = default) =>
        await KeyCalls.FindAsync(kvorum, key, consistency, cancel).ConfigureAwait(false) is { } found
            ? new Versioned<string>(KeyCalls.Utf8.GetString(found.Value), found.ModRevision)
            : null;

    /// <summary>Writes a text. Completes when a majority has it on disk and this node has applied it.</summary>
    /// <returns>The revision that wrote it.</returns>
    /// <exception cref="NoLeaderException">No leader in time; nothing was changed.</exception>
    /// <exception cref="OutcomeUnknownException">The text may have been written, or be written yet.</exception>
    /// <exception cref="CommandRefusedException">An alarm forbids it; nothing was changed.</exception>
    public static Task<long> PutTextAsync(
        this IKvorum kvorum, string key, string value, CancellationToken cancel = default) =>
        KeyCalls.PutAsync(kvorum, key, KeyCalls.Utf8.GetBytes(value), cancel);

    /// <summary>Writes a text if nobody has changed the key since a revision (compare and swap).</summary>
    /// <param name="expectedRevision">
    /// As <see cref="FindTextAsync"/> told it; 0: only if there is no such key.
    /// </param>
    /// <returns>False when somebody was faster; nothing was changed then.</returns>
    /// <exception cref="OutcomeUnknownException">The text may have been written, or be written yet.</exception>
    public static Task<bool> TryPutTextAsync(
        this IKvorum kvorum, string key, string value, long expectedRevision, CancellationToken cancel = default) =>
        KeyCalls.TryAsync(
            kvorum, key, expectedRevision,
            new TxnOperation { Put = new Put(KeyCalls.BytesOf(key), KeyCalls.Utf8.GetBytes(value)) }, cancel);

    /// <summary>Deletes a key, whatever its value is. Fails as <see cref="PutTextAsync"/>.</summary>
    /// <returns>Whether there was one.</returns>
    public static Task<bool> DeleteAsync(this IKvorum kvorum, string key, CancellationToken cancel = default) =>
        KeyCalls.DeleteAsync(kvorum, key, cancel);

    /// <summary>Deletes a key if nobody has changed it since a revision.</summary>
    /// <param name="expectedRevision">As <see cref="FindTextAsync"/> told it.</param>
    /// <returns>False when somebody was faster; nothing was changed then.</returns>
    public static Task<bool> TryDeleteAsync(
        this IKvorum kvorum, string key, long expectedRevision, CancellationToken cancel = default) =>
        KeyCalls.TryAsync(
            kvorum, key, expectedRevision,
            new TxnOperation { DeleteRange = new DeleteRange(KeyCalls.BytesOf(key), default) }, cancel);
}
