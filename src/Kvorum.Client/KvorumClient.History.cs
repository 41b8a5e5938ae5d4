using System.Runtime.CompilerServices;

namespace Kvorum.Client;

/// <content>The history of a key.</content>
public sealed partial class KvorumClient
{
    /// <summary>
    /// Streams the versions of a key, newest first, with one read for each. If the last one has the
    /// <see cref="KeyValue.Version"/> 1, it created the key; otherwise the older ones are compacted. Yields nothing if
    /// the key does not exist.
    /// </summary>
    /// <param name="options">
    /// <see cref="ReadOptions.AtRevision"/> is where to start; for a deleted key, give a revision at which it existed.
    /// The timeout applies to each read.
    /// </param>
    /// <exception cref="KvorumCompactedException">
    /// The starting revision is compacted, or the cluster was restored or replaced between two reads.
    /// </exception>
    public async IAsyncEnumerable<KeyValue> ReadHistoryAsync(
        Bytes key, ReadOptions? options = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        options ??= new ReadOptions();
        var version = await GetAsync(key, options, cancellationToken).ConfigureAwait(false);
        var replaced = ClusterReplaced;
        while (version is not null)
        {
            yield return version;
            version = await BeforeAsync(version, options, cancellationToken).ConfigureAwait(false);
            if (replaced.IsCancellationRequested)
            {
                throw new KvorumCompactedException(compactedRevision: null) { IsClusterReplaced = true };
            }
        }
    }

    /// <returns>Null if this version created the key, or the one before it is compacted.</returns>
    private async Task<KeyValue?> BeforeAsync(KeyValue later, ReadOptions options, CancellationToken cancellationToken)
    {
        try
        {
            var before = options with { AtRevision = later.ModRevision - 1 };
            return later.Version == 1 ? null
                : await GetAsync(later.Key, before, cancellationToken).ConfigureAwait(false);
        }
        catch (KvorumCompactedException)
        {
            return null;
        }
    }
}
