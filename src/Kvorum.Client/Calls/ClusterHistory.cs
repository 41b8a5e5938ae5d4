using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Kvorum.Protocol.Grpc;
using Microsoft.Extensions.Logging;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <summary>
/// Detects that the cluster was restored or replaced, which invalidates all revisions seen before. The period between
/// two such events is called a history. Each history is identified by a cancellation token, which is cancelled when
/// that history ends. Thread-safe.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer, and its tokens outlive the client.")]
internal sealed class ClusterHistory(ILogger logger)
{
    private readonly Lock _lock = new();
    private CancellationTokenSource _ended = new();
    private volatile CancellationTokenSource _leasesEnded = new();
    private ulong _cluster;
    private long _revision;
    private string? _incarnations;

    /// <summary>
    /// A token that is cancelled when the cluster is restored or replaced. Leases have this separate token, so that
    /// slow user callbacks on the general token cannot delay the notification of the leases.
    /// </summary>
    public CancellationToken LeasesEnded => _leasesEnded.Token;

    /// <summary>
    /// The highest revision seen since the cluster was last restored or replaced, and the token that is cancelled when
    /// that next happens. Read it before sending a request.
    /// </summary>
    public ObservedRevision Now
    {
        get
        {
            lock (_lock)
            {
                return new ObservedRevision(_revision, _ended.Token);
            }
        }
    }

    /// <summary>
    /// Returns the header of a key-value response, lease grant or lease renewal; null for other responses.
    /// </summary>
    public static V3.ResponseHeader? HeaderOf(object? response) => response switch
    {
        V3.RangeResponse range => range.Header,
        V3.PutResponse put => put.Header,
        V3.DeleteRangeResponse delete => delete.Header,
        V3.TxnResponse txn => txn.Header,
        V3.LeaseGrantResponse grant => grant.Header,
        V3.LeaseKeepAliveResponse renewal => renewal.Header,
        _ => null,
    };

    /// <summary>Whether earlier responses came from a cluster with another id.</summary>
    public bool IsNew(ulong cluster)
    {
        var known = Volatile.Read(ref _cluster);
        return known != 0 && known != cluster;
    }

    /// <param name="sent">The value of <see cref="Now"/> before the request was sent.</param>
    /// <param name="isLinearizable">
    /// Whether the request was linearizable, so that a low revision cannot be due to a lagging node.
    /// </param>
    public void Observe(ObservedRevision sent, ulong cluster, long revision, HistoryHints hints, bool isLinearizable)
    {
        string? evidence;
        lock (_lock)
        {
            if (sent.Replaced.IsCancellationRequested)
            {
                return; // Ignore the response, which may be a late one from the former cluster.
            }

            evidence = _cluster != 0 && cluster != 0 && cluster != _cluster && !hints.Continues(_cluster, _revision)
                ? string.Create(CultureInfo.InvariantCulture, $"its id changed from {_cluster:x16} to {cluster:x16}")
                : isLinearizable && revision < sent.Revision ? "its revision went back"
                : AreAllReplaced(_incarnations, hints.Incarnations) ? "all its members have other data directories"
                : null;
            if (evidence is not null)
            {
                _ = _leasesEnded.CancelAsync();
                _leasesEnded = new CancellationTokenSource();

                // CancelAsync marks the token as cancelled at once, but runs its callbacks outside this lock.
                _ = _ended.CancelAsync();
                _ended = new CancellationTokenSource();
                _revision = 0;
                _incarnations = null;
            }

            _cluster = cluster != 0 ? cluster : _cluster;
            _revision = Math.Max(_revision, revision);
            _incarnations = hints.Incarnations ?? _incarnations;
        }

        if (evidence is not null && revision < sent.Revision)
        {
            logger.RevisionsRepeat(evidence, sent.Revision, revision);
        }
        else if (evidence is not null)
        {
            logger.ClusterReplaced(evidence);
        }
    }

    /// <summary>
    /// Whether the two member lists share at least one member id, but no member has kept its data directory. This shows
    /// that the cluster was recreated with the same settings. Replacing members or disks one at a time looks different:
    /// some member is unchanged, or all the ids are new.
    /// </summary>
    private static bool AreAllReplaced(string? before, string? now)
    {
        if (before is null || now is null || before == now)
        {
            return false;
        }

        var former = before.Split(',');
        var present = now.Split(',');
        return !former.Intersect(present).Any() && former.Select(IdOf).Intersect(present.Select(IdOf)).Any();

        static string IdOf(string member) => member.Split('=')[0];
    }
}

/// <summary>A response's <see cref="KvorumMetadata.Incarnations"/> and <see cref="KvorumMetadata.Migrated"/>.</summary>
internal readonly record struct HistoryHints(string? Incarnations, string? Migrated = null)
{
    public static HistoryHints Of(HttpResponseMessage response)
    {
        return new HistoryHints(Header(KvorumMetadata.Incarnations), Header(KvorumMetadata.Migrated));

        string? Header(string name) =>
            response.Headers.NonValidated.TryGetValues(name, out var values) ? values.ToString() : null;
    }

    /// <summary>
    /// Whether this cluster was migrated from the given one, and has its history at least up to the revision.
    /// </summary>
    public bool Continues(ulong cluster, long revision) => Migrated?.Split('@') is [var source, var last]
        && source == cluster.ToString("x", CultureInfo.InvariantCulture)
        && long.TryParse(last, NumberStyles.None, CultureInfo.InvariantCulture, out var copied) && copied >= revision;
}

/// <param name="Replaced">Fires when the cluster that issued the revision is restored or replaced.</param>
internal readonly record struct ObservedRevision(long Revision, CancellationToken Replaced);
