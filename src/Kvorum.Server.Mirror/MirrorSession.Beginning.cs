using System.Globalization;
using System.Text;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Input;

namespace Kvorum.Server.Mirror;

/// <summary>
/// The start of a session: checks who owns the data in Redis, and then resumes or rewrites the mirror.
/// </summary>
internal sealed partial class MirrorSession
{
    private static readonly TimeSpan ConfirmMax = TimeSpan.FromSeconds(5);

    private string ClusterId => $"{_kvorum.Status.ClusterId:x16}";

    /// <summary>Reads the mirror's metadata, and starts to WATCH the session key.</summary>
    private async Task<MirrorMetadata> ReadMetadataAsync(CancellationToken cancel)
    {
        _requests.Clear();
        Add("WATCH", _keys.Session);
        Add("MGET", _keys.Cluster, _keys.Session, _keys.Alive, _keys.Revision, _keys.UnleasedRevision, _keys.Node);
        var responses = await _connection.AskAsync(_requests, cancel).ConfigureAwait(false);
        MirrorException.ThrowIfRejected(responses);
        var metadata = responses[1].Items.Select(item => item.IsNull ? null : item.Text).ToList();
        var session = responses[1].Items[1] is { IsNull: false } token ? token.Bytes.ToArray() : null;
        _ = long.TryParse(
            metadata[3] ?? metadata[4], NumberStyles.None, CultureInfo.InvariantCulture, out var revision);
        return new MirrorMetadata(metadata[0], session, metadata[2], revision, metadata[5]);
    }

    /// <summary>
    /// Throws if another node is mirroring to the same Redis location. Also throws if the location holds data that is
    /// not this node's mirror, unless the mirror URL sets the takeover option. This keeps a mistyped URL from deleting
    /// unrelated data.
    /// </summary>
    private async Task RequireOwnAsync(MirrorMetadata found, CancellationToken cancel)
    {
        var self = Encoding.UTF8.GetString(Self());
        if (found.Alive is { } other && other != self)
        {
            throw new MirrorException(
                MirrorState.Refused,
                $"node {other.Split(' ')[0]} already mirrors to this location. Give each node its own Redis server, "
                    + "database or ?prefix=");
        }

        if (_target.TakesOver)
        {
            return;
        }

        if (found.Cluster is { } named && named != ClusterId)
        {
            throw new MirrorException(
                MirrorState.Refused,
                $"Redis holds the mirror of another cluster ({named}; this one is {ClusterId}). Nothing was changed. "
                    + "Set takeover=true in the URL to delete that mirror");
        }

        if (found.Cluster is null && (found.Node ?? found.Alive) != self
            && await FindForeignAsync(found, cancel).ConfigureAwait(false) is { } key)
        {
            var scope = _keys.HasPrefix
                ? $"keys that begin with '{_target.Prefix}'"
                : $"keys in database {_target.Database}";
            throw new MirrorException(
                MirrorState.Refused,
                $"found existing {scope}, such as '{UserInputText.Excerpt(key)}'. Nothing was changed. Use an empty "
                    + "database (/1) or an unused ?prefix=, or set takeover=true in the URL to delete those keys");
        }
    }

    /// <summary>
    /// Logs a warning if Redis is configured to evict keys when it is full, instead of rejecting writes.
    /// </summary>
    private async Task LookForEvictionAsync(CancellationToken cancel)
    {
        var policy = (await RedisReport.AskAsync(_connection, cancel).ConfigureAwait(false)).EvictionPolicy;
        if (policy is not null && policy != _publisher.Current.EvictionPolicy)
        {
            _logger.MirrorMayBeEvicted(_target.ToString(), policy);
        }

        _publisher.Update(status => status with { EvictionPolicy = policy });
    }

    /// <summary>
    /// Searches Redis for a key under the mirror's prefix that this node cannot have written. Returns null if there is
    /// no such key.
    /// </summary>
    /// <remarks>
    /// If Redis has evicted the mirror's metadata, the remaining keys may include some that the cluster has since
    /// deleted. In that case the method also returns null, provided that most of the Redis keys still exist in the
    /// cluster.
    /// </remarks>
    private async Task<string?> FindForeignAsync(MirrorMetadata found, CancellationToken cancel)
    {
        var isClaimed = _claim.IsMade();
        var mayBeRemnant = (found.Node ?? found.Alive) is null && (found.Session is not null || found.Revision > 0
            || (isClaimed && (await RedisReport.AskAsync(_connection, cancel).ConfigureAwait(false)).HasEvicted));
        if (mayBeRemnant)
        {
            // Catch up first: a node that is still replaying its log would not recognize the keys that it mirrored.
            await CatchUpAsync(cancel).ConfigureAwait(false);
        }

        string? foreign = null;
        var knownSurplus = 0L;
        var cursor = "0";
        do
        {
            (cursor, var names) = await _connection.ScanAsync(_keys, cursor, cancel).ConfigureAwait(false);
            using var view = _kvorum.OpenView();
            foreach (var name in names)
            {
                var isMetadata = _keys.IsOwn(name);
                var isKnown = isMetadata || view.TryGet(_keys.KeyOf(name), view.Revision, out _);
                knownSurplus += isMetadata ? 0 : isKnown ? 1 : -1;
                foreign ??= isKnown ? null : Encoding.UTF8.GetString(name);
                if (!mayBeRemnant && !(isClaimed && isKnown))
                {
                    return Encoding.UTF8.GetString(name);
                }
            }
        }
        while (cursor is not "0");

        return knownSurplus > 0 ? null : foreign;
    }

    /// <summary>Whether Redis holds a revision of this cluster from which the history can be replayed.</summary>
    private async Task<bool> CanContinueAsync(MirrorMetadata found, CancellationToken cancel)
    {
        // A matching cluster id is not enough, because a cluster that was deleted and created again has the same id. So
        // also require this node's local record that it wrote the mirror (_claim), which a recreated cluster lacks.
        if (found.Revision == 0 || found.Cluster != ClusterId || !_claim.IsMade())
        {
            return false;
        }

        if (found.Revision <= _kvorum.Revision)
        {
            return found.Revision >= _kvorum.Status.CompactedRevision;
        }

        // Redis has a higher revision than this node. Either the node has just started and is still catching up, or the
        // cluster was reset and never had that revision. A linearizable read tells which.
        return found.Revision <= (await CatchUpAsync(cancel).ConfigureAwait(false)).Revision;
    }

    private Task<RangeResult> CatchUpAsync(CancellationToken cancel) =>
        _kvorum.ReadAsync(new RangeQuery(new byte[1], default), Consistency.Linearizable, ConfirmMax, cancel);

    /// <summary>
    /// Resumes mirroring from the revision stored in Redis. While mirroring was interrupted no TTL was extended, so
    /// Redis may have expired keys whose leases are still alive. The mirror counts as incomplete until the leased keys
    /// have been written again.
    /// </summary>
    private async Task ContinueAsync(MirrorMetadata found, CancellationToken cancel)
    {
        _revision = found.Revision;
        _isComplete = _leased is { IsComplete: true, IsEmpty: true };
        _sweep = Sweep.Leases;
        await ClaimAsync(cancel).ConfigureAwait(false);
        Begin();
        if (!_isComplete)
        {
            Add("DEL", _keys.Revision, _keys.AppliedIndex, _keys.StateHash);
        }

        await CommitAsync(withMetadata: true, cancel).ConfigureAwait(false); // Fails if Redis is still full.
        _logger.MirrorContinues(_target.ToString(), _revision);
        if (!_leased.IsComplete)
        {
            _publisher.Update(status => status with { State = MirrorState.Filling, Problem = null });
            return;
        }

        _leased.MarkAllDue();
        while (await ExtendTtlsAsync(cancel).ConfigureAwait(false))
        {
        }

        await EndSweepAsync(cancel).ConfigureAwait(false);
    }

    /// <summary>
    /// Starts a full resynchronization. Obsolete keys are deleted before any key is written, because a Redis server
    /// that is out of memory accepts only deletions.
    /// </summary>
    private async Task BeginFillingAsync(CancellationToken cancel)
    {
        _publisher.Update(status => status with
        {
            State = MirrorState.Filling,
            Problem = null,
            KeysFilled = 0,
            Revision = 0,
            AppliedIndex = 0,
            StateHash = 0,
        });
        _leased.Clear();
        _revision = _kvorum.Revision;
        Begin();
        Add("DEL", _keys.Revision, _keys.UnleasedRevision, _keys.AppliedIndex, _keys.StateHash);
        await CommitAsync(withMetadata: false, cancel).ConfigureAwait(false);

        var removed = 0L;
        var cursor = "0";
        do
        {
            (cursor, var count) = await RemoveForeignAsync(cursor, revision: 0, cancel).ConfigureAwait(false);
            removed += count ?? 0;
        }
        while (cursor is not "0");

        await ClaimAsync(cancel).ConfigureAwait(false);
        _logger.MirrorFills(
            _target.ToString(), Counted.Keys(_kvorum.Status.KeyCount), Counted.Keys(removed));
        _sweep = Sweep.Fill;
        _sweptSince = _time.GetTimestamp();
        _progressAt = _sweptSince;
    }

    /// <summary>
    /// Makes this process the mirror's writer by storing its session token in Redis. After that, the writes of any
    /// previous writer are rejected.
    /// </summary>
    private async Task ClaimAsync(CancellationToken cancel)
    {
        _claim.Make();
        if (_fence is not null && _fence.AsSpan().SequenceEqual(_token))
        {
            return;
        }

        Begin();
        await CommitAsync(withMetadata: true, cancel).ConfigureAwait(false);
    }

    /// <summary>The mirror's metadata as found in Redis.</summary>
    /// <param name="Cluster">
    /// The id of the mirrored cluster. Null if there is no mirror, or Redis has evicted that key.
    /// </param>
    /// <param name="Alive">The node that wrote to the mirror within the last few seconds; null if none did.</param>
    /// <param name="Revision">
    /// The revision that the mirror has reached, except possibly for keys with a lease; 0 if the mirror is incomplete.
    /// </param>
    private sealed record MirrorMetadata(string? Cluster, byte[]? Session, string? Alive, long Revision, string? Node);
}
