using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Kvorum.Protocol.Grpc;
using Microsoft.Extensions.Logging;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <summary>
/// Notices that the cluster behind the endpoints was restored or replaced, which makes every revision seen before
/// meaningless. A history is identified by the token that fires at its end. Thread-safe.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer, and its tokens outlive the client.")]
internal sealed class ClusterHistory(ILogger logger)
{
    private readonly object _lock = new();
    private CancellationTokenSource _ended = new();
    private volatile CancellationTokenSource _leasesEnded = new();
    private ulong _cluster;
    private long _revision;
    private string? _incarnations;

    /// <summary>Fires when the history ends. Users never get it, so their callbacks cannot delay leases.</summary>
    public CancellationToken LeasesEnded => _leasesEnded.Token;

    /// <summary>The current history and the highest revision seen in it. Take it before sending a request.</summary>
    public HistoryMark Now
    {
        get
        {
            lock (_lock)
            {
                return new HistoryMark(_revision, _ended.Token);
            }
        }
    }

    /// <summary>The headers that carry a history's revisions, or renew what belongs to one.</summary>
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
    public bool IsNew(ulong cluster) => Volatile.Read(ref _cluster) is var known && known != 0 && known != cluster;

    /// <param name="sent">As of before the request.</param>
    /// <param name="isLinearizable">The revision cannot be that of a node that lags.</param>
    public void Observe(HistoryMark sent, ulong cluster, long revision, HistoryHints hints, bool isLinearizable)
    {
        string? evidence;
        lock (_lock)
        {
            if (sent.Replaced.IsCancellationRequested)
            {
                return; // It may be a late response of the former cluster.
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
                _ = _ended.CancelAsync(); // The token changes now; its callbacks run outside the lock.
                (_ended, _revision, _incarnations) = (new CancellationTokenSource(), 0, null);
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
    /// A cluster that is created again with the same settings has the same ids. Replacing members or disks one at a
    /// time, in contrast, leaves some member as it was, or changes the ids.
    /// </summary>
    private static bool AreAllReplaced(string? before, string? now)
    {
        if (before is null || now is null || before == now)
        {
            return false;
        }

        var (former, present) = (before.Split(','), now.Split(','));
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

    /// <summary>Whether a migration has copied that cluster's history, at least up to this revision.</summary>
    public bool Continues(ulong cluster, long revision) => Migrated?.Split('@') is [var source, var last]
        && source == cluster.ToString("x", CultureInfo.InvariantCulture)
        && long.TryParse(last, NumberStyles.None, CultureInfo.InvariantCulture, out var copied) && copied >= revision;
}

/// <param name="Replaced">Fires when the history has ended.</param>
internal readonly record struct HistoryMark(long Revision, CancellationToken Replaced);
