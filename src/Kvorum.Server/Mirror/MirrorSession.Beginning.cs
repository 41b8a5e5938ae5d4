using System.Globalization;
using System.Text;
using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server.Mirror;

/// <summary>What is found in Redis, whose it is, and where the mirror goes on.</summary>
internal sealed partial class MirrorSession
{
    private static readonly TimeSpan ConfirmMax = TimeSpan.FromSeconds(5);

    private string ClusterId => $"{_kvorum.Status.ClusterId:x16}";

    /// <summary>From now on the session's key is watched.</summary>
    private async Task<Found> LookAsync(CancellationToken cancel)
    {
        _requests.Clear();
        Add("WATCH", _keys.Session);
        Add("MGET", _keys.Cluster, _keys.Session, _keys.Alive, _keys.Revision, _keys.UnleasedRevision, _keys.Node);
        var answers = await _connection.AskAsync(_requests, cancel).ConfigureAwait(false);
        ThrowIfRejected(answers);
        var notes = answers[1].Items.Select(note => note.IsNull ? null : note.Text).ToList();
        var session = answers[1].Items[1] is { IsNull: false } token ? token.Bytes.ToArray() : null;
        _ = long.TryParse(notes[3] ?? notes[4], NumberStyles.None, CultureInfo.InvariantCulture, out var revision);
        return new Found(notes[0], session, notes[2], revision, notes[5]);
    }

    /// <summary>Nobody's data is deleted because somebody mistyped a URL.</summary>
    private async Task RequireOwnAsync(Found found, CancellationToken cancel)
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
            var place = _keys.HasPrefix
                ? $"keys that begin with '{_target.Prefix}'"
                : $"keys in database {_target.Database}";
            throw new MirrorException(
                MirrorState.Refused,
                $"found existing {place}, such as '{TypedText.Excerpt(key)}'. Nothing was changed. Use an empty "
                    + "database (/1) or an unused ?prefix=, or set takeover=true in the URL to delete those keys");
        }
    }

    /// <summary>Warns of a server that would drop keys of the mirror instead of refusing new ones.</summary>
    private async Task LookForEvictionAsync(CancellationToken cancel)
    {
        var policy = (await RedisReport.AskAsync(_connection, cancel).ConfigureAwait(false)).EvictionPolicy;
        if (policy is not null && policy != _board.Current.EvictionPolicy)
        {
            _logger.MirrorMayBeEvicted(_target.ToString(), policy);
        }

        _board.Update(status => status with { EvictionPolicy = policy });
    }

    /// <summary>A key in the mirror's place that this node cannot have written; null when there is none.</summary>
    /// <remarks>
    /// A mirror whose notes were evicted may hold keys that were deleted since; most of its keys are still the store's.
    /// </remarks>
    private async Task<string?> FindForeignAsync(Found found, CancellationToken cancel)
    {
        var isClaimed = _claim.IsMade();
        var mayBeRemnant = (found.Node ?? found.Alive) is null && (found.Session is not null || found.Revision > 0
            || (isClaimed && (await RedisReport.AskAsync(_connection, cancel).ConfigureAwait(false)).HasEvicted));
        if (mayBeRemnant)
        {
            await CatchUpAsync(cancel).ConfigureAwait(false); // A node that still replays its log lacks its own keys.
        }

        string? foreign = null;
        var knownSurplus = 0L;
        var cursor = "0";
        do
        {
            (cursor, var names) = await ScanAsync(cursor, cancel).ConfigureAwait(false);
            using var view = _kvorum.OpenView();
            foreach (var name in names)
            {
                var isNote = _keys.IsOwn(name);
                var isKnown = isNote || view.TryGet(_keys.KeyOf(name), view.Revision, out _);
                knownSurplus += isNote ? 0 : isKnown ? 1 : -1;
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

    /// <summary>Whether what stands in Redis is a moment of this cluster from which history leads to now.</summary>
    private async Task<bool> CanContinueAsync(Found found, CancellationToken cancel)
    {
        // A cluster that was created again has the same id, but none of its directories has written this mirror.
        if (found.Revision == 0 || found.Cluster != ClusterId || !_claim.IsMade())
        {
            return false;
        }

        if (found.Revision <= _kvorum.Revision)
        {
            return found.Revision >= _kvorum.Status.CompactedRevision;
        }

        // This node has just started and is behind; or the cluster began anew, and never was there.
        return found.Revision <= (await CatchUpAsync(cancel).ConfigureAwait(false)).Revision;
    }

    private Task<RangeResult> CatchUpAsync(CancellationToken cancel) =>
        _kvorum.ReadAsync(new RangeQuery(new byte[1], default), Consistency.Linearizable, ConfirmMax, cancel);

    /// <summary>
    /// Goes on where the mirror was. While nobody put it off, Redis may have ended keys whose leases live: without
    /// them it is not whole.
    /// </summary>
    private async Task ContinueAsync(Found found, CancellationToken cancel)
    {
        _revision = found.Revision;
        _isWhole = _leased is { IsComplete: true, IsEmpty: true };
        _sweep = Sweep.Leases;
        await ClaimAsync(cancel).ConfigureAwait(false);
        Begin();
        if (!_isWhole)
        {
            Add("DEL", _keys.Revision, _keys.AppliedIndex, _keys.StateHash);
        }

        await CommitAsync(withNotes: true, cancel).ConfigureAwait(false); // Is there room?
        _logger.MirrorContinues(_target.ToString(), _revision);
        if (!_leased.IsComplete)
        {
            _board.Update(status => status with { State = MirrorState.Filling, Problem = null });
            return;
        }

        _leased.Distrust();
        while (await PutOffEndsAsync(cancel).ConfigureAwait(false))
        {
        }

        await EndSweepAsync(cancel).ConfigureAwait(false);
    }

    /// <summary>
    /// Removes what is gone from the cluster, then begins to write all there is. In this order because a full server
    /// allows only that one.
    /// </summary>
    private async Task BeginFillingAsync(CancellationToken cancel)
    {
        _board.Update(status => status with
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
        await CommitAsync(withNotes: false, cancel).ConfigureAwait(false);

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
        _progressAt = _sweptSince = _time.GetTimestamp();
    }

    /// <summary>From now on this process writes, and whoever did before notices.</summary>
    private async Task ClaimAsync(CancellationToken cancel)
    {
        _claim.Make();
        if (_fence is not null && _fence.AsSpan().SequenceEqual(_token))
        {
            return;
        }

        Begin();
        await CommitAsync(withNotes: true, cancel).ConfigureAwait(false);
    }

    /// <summary>The notes that stand in Redis.</summary>
    /// <param name="Cluster">Null when there is no mirror, or Redis evicted the key.</param>
    /// <param name="Alive">Who writes there, and did so seconds ago; null for nobody.</param>
    /// <param name="Revision">Of all keys, but perhaps for those with a lease; 0 when some are not written yet.</param>
    private sealed record Found(string? Cluster, byte[]? Session, string? Alive, long Revision, string? Node);
}
