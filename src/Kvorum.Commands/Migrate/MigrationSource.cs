using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net.Security;
using Kvorum.Client;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Backup.Snapshots;

namespace Kvorum.Commands.Migrate;

/// <summary>Read-only access to the cluster that a migration copies.</summary>
internal sealed class MigrationSource(KvorumClientOptions options) : IDisposable
{
    private const int LeaseReadsMax = 64;

    /// <summary>A source that requires client certificates may close the connection, which a client retries.</summary>
    private static readonly TimeSpan AnonymousTimeout = TimeSpan.FromSeconds(2);

    private readonly KvorumClient _client = new(options);
    private readonly Stopwatch _clock = Stopwatch.StartNew();

    public Task<(ulong Cluster, long Revision)> ReadPositionAsync(CancellationToken cancel) =>
        _client.ReadPositionAsync(cancel);

    public Task<KeyPage> ListAsync(KeyRange range, ListOptions list, CancellationToken cancel) =>
        _client.ListAsync(range, list, cancel);

    public Task<long> CountAsync(long revision, CancellationToken cancel) =>
        _client.CountAsync(KeyRange.All, new ReadOptions { AtRevision = revision }, cancel);

    public Watcher Watch(long fromRevision) => _client.Watch(KeyRange.All, new() { FromRevision = fromRevision });

    /// <summary>
    /// Returns the source's compacted revision if it is above <paramref name="known"/>, and otherwise that value.
    /// </summary>
    public async Task<long> ReadCompactedRevisionAsync(long known, CancellationToken cancel)
    {
        var key = KeyRange.Of(KeyRange.All.From);
        var revision = Math.Max(known, 1);
        try
        {
            await _client.CountAsync(key, new ReadOptions { AtRevision = revision }, cancel).ConfigureAwait(false);
            return known;
        }
        catch (KvorumCompactedException)
        {
            // The revision is compacted, but this error does not say up to which revision. Start a watch below, because
            // a watch's error includes the compacted revision.
        }

        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(options.Timeout);
        try
        {
            await _client.Watch(key, new() { FromRevision = revision }).AnyAsync(limit.Token).ConfigureAwait(false);
            return known;
        }
        catch (Exception e) when (e is KvorumCompactedException or OperationCanceledException)
        {
            return (e as KvorumCompactedException)?.CompactedRevision ?? known;
        }
    }

    /// <summary>
    /// Reads the authentication status; null for etcd 3.4, where only a snapshot reveals changes of users and roles.
    /// </summary>
    public async Task<AuthStatus?> ReadAuthStatusAsync(CancellationToken cancel)
    {
        try
        {
            return await _client.Auth.GetStatusAsync(cancel).ConfigureAwait(false);
        }
        catch (KvorumRefusedException e) when (e.Reason == nameof(GrpcStatusCode.Unimplemented))
        {
            return null;
        }
    }

    public async Task<bool> HasUsersOrRolesAsync(CancellationToken cancel) =>
        (await _client.Auth.ListUsersAsync(cancel).ConfigureAwait(false)).Count > 0
        || (await _client.Auth.ListRolesAsync(cancel).ConfigureAwait(false)).Count > 0;

    /// <summary>Whether a caller without a user or a client certificate can list the members.</summary>
    /// <returns>Null if such a caller cannot connect.</returns>
    public async Task<bool?> ListsMembersWithoutLoginAsync(CancellationToken cancel)
    {
        var tls = new SslClientAuthenticationOptions
        {
            CertificateChainPolicy = options.Tls?.CertificateChainPolicy,
            RemoteCertificateValidationCallback = options.Tls?.RemoteCertificateValidationCallback,
        };
        using var anonymous = new KvorumClient(
            options with { User = null, Password = null, Tls = options.Tls is null ? null : tls });
        try
        {
            var timeout = options.Tls?.ClientCertificateContext is null ? options.Timeout : AnonymousTimeout;
            await anonymous.ListMembersAsync(new() { Timeout = timeout }, cancel).ConfigureAwait(false);
            return true;
        }
        catch (KvorumClientException e)
        {
            return e is KvorumUnavailableException ? null : false;
        }
    }

    /// <summary>Lists every lease with its granted TTL.</summary>
    public Task<LeaseReading[]> ReadLeasesAsync(CancellationToken cancel) => OnCurrentMemberAsync(
        async member =>
        {
            var leases = new ConcurrentBag<LeaseReading>();
            await Parallel.ForEachAsync(
                await member.ListLeasesAsync(cancellationToken: cancel).ConfigureAwait(false),
                new ParallelOptions { MaxDegreeOfParallelism = LeaseReadsMax, CancellationToken = cancel },
                async (id, end) => leases.Add(await ReadLeaseAsync(member, id, end).ConfigureAwait(false)))
                .ConfigureAwait(false);
            return leases.Where(lease => lease.GrantedSeconds > 0).OrderBy(lease => lease.Id).ToArray();
        },
        cancel);

    /// <summary>Downloads a snapshot into an unlinked temporary file, and opens it.</summary>
    public Task<SnapshotContent> OpenSnapshotAsync(MigrationProgress progress, CancellationToken cancel) =>
        OnCurrentMemberAsync(
            async member =>
            {
                var path = Path.GetTempFileName(); // Only its owner can read it.
                var file = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.Delete);
                try
                {
                    File.Delete(path);
                    await member.SaveSnapshotAsync(file, progress, cancel).ConfigureAwait(false);
                    return SnapshotContent.Open(file, "The source's snapshot", Report);
                }
                catch
                {
                    await file.DisposeAsync().ConfigureAwait(false);
                    throw;
                }

                void Report(EtcdSnapshotProgress read)
                {
                    cancel.ThrowIfCancellationRequested();
                    progress.Show("copying", read.BytesDone, read.BytesTotal);
                }
            },
            cancel);

    public void Dispose() => _client.Dispose();

    private async Task<LeaseReading> ReadLeaseAsync(KvorumClient client, long id, CancellationToken cancel)
    {
        var askedAt = _clock.Elapsed;
        var (granted, remaining) = await client.ReadLeaseSecondsAsync(id, cancel).ConfigureAwait(false);
        return new(id, granted, remaining, askedAt, _clock.Elapsed);
    }

    /// <summary>
    /// Runs a read on a single member, after a linearizable read has brought that member up to date. This is needed
    /// because etcd serves snapshots and lease lists from local state, which could be stale.
    /// </summary>
    private async Task<T> OnCurrentMemberAsync<T>(Func<KvorumClient, Task<T>> read, CancellationToken cancel)
    {
        for (var i = 0; ; i++)
        {
            using var member = new KvorumClient(options with { Endpoints = [options.Endpoints[i]] });
            try
            {
                await member.ReadPositionAsync(cancel).ConfigureAwait(false);
                return await read(member).ConfigureAwait(false);
            }
            catch (KvorumUnavailableException) when (i + 1 < options.Endpoints.Count)
            {
                // Try the next member.
            }
        }
    }
}
