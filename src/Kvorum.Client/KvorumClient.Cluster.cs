using Kvorum.Protocol.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <content>Members, alarms, status and snapshots.</content>
public sealed partial class KvorumClient
{
    /// <summary>Lists the members of the cluster.</summary>
    public async Task<IReadOnlyList<ClusterMember>> ListMembersAsync(
        CallOptions? options = null, CancellationToken cancellationToken = default)
    {
        var response = await _invoker.ReadAsync(
            EtcdMethods.MemberList, new V3.MemberListRequest { Linearizable = true }, options?.Timeout,
            cancellationToken)
            .ConfigureAwait(false);
        return [.. response.Members.Select(member => new ClusterMember(
            member.ID, member.Name, [.. member.PeerURLs], [.. member.ClientURLs], member.IsLearner))];
    }

    /// <summary>Changes the URL at which peers reach a member. The change lasts until that member restarts.</summary>
    /// <exception cref="KvorumRefusedException">There is no such member, or the URL is invalid or taken.</exception>
    public Task UpdateMemberAsync(
        ulong id, Uri peerUrl, CallOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(peerUrl);
        var url = $"{peerUrl.Scheme}://{peerUrl.Host}:{peerUrl.Port}";
        var request = new V3.MemberUpdateRequest { ID = id, PeerURLs = { url } };
        return _invoker.RepeatableAsync(EtcdMethods.MemberUpdate, request, options?.Timeout, cancellationToken);
    }

    /// <summary>The active alarms of all members.</summary>
    public async Task<IReadOnlyList<ClusterAlarm>> ListAlarmsAsync(
        CallOptions? options = null, CancellationToken cancellationToken = default)
    {
        var response = await _invoker.ReadAsync(
            EtcdMethods.Alarm, new V3.AlarmRequest(), options?.Timeout, cancellationToken)
            .ConfigureAwait(false);
        return [.. response.Alarms.Select(alarm => new ClusterAlarm(alarm.MemberID, (ClusterAlarmKind)alarm.Alarm))];
    }

    /// <summary>Clears all alarms and returns them. A member still above its quota raises its alarm again.</summary>
    public async Task<IReadOnlyList<ClusterAlarm>> DisarmAlarmsAsync(
        CallOptions? options = null, CancellationToken cancellationToken = default)
    {
        var alarms = await ListAlarmsAsync(options, cancellationToken).ConfigureAwait(false);
        foreach (var alarm in alarms)
        {
            var request = new V3.AlarmRequest
            {
                Action = V3.AlarmRequest.Types.AlarmAction.Deactivate,
                MemberID = alarm.MemberId,
                Alarm = (V3.AlarmType)alarm.Kind,
            };
            await _invoker.RepeatableAsync(EtcdMethods.Alarm, request, options?.Timeout, cancellationToken)
                .ConfigureAwait(false);
        }

        return alarms;
    }

    /// <summary>
    /// Returns the problems that the connected node reports, such as alarms, a full disk or no leader.
    /// </summary>
    /// <returns>An empty list if the node reports none.</returns>
    public async Task<IReadOnlyList<string>> ListProblemsAsync(
        CallOptions? options = null, CancellationToken cancellationToken = default)
    {
        var status = await _invoker.ReadAsync(
            EtcdMethods.Status, new V3.StatusRequest(), options?.Timeout, cancellationToken)
            .ConfigureAwait(false);
        return [.. status.Errors.Select(error => error.Trim())];
    }

    /// <summary>
    /// Downloads a consistent snapshot from one node without blocking writes, and verifies its SHA-256 checksum. The
    /// snapshot is an etcd database file followed by the checksum. It holds every write that was acknowledged before
    /// the call, so it needs a quorum.
    /// </summary>
    /// <param name="output">Written from its current position. Discard the contents if the call fails.</param>
    /// <returns>The snapshot's revision; 0 from etcd, which does not report it.</returns>
    /// <exception cref="KvorumUnavailableException">No node began the transfer, or it was interrupted.</exception>
    /// <exception cref="InvalidDataException">The received data is corrupt.</exception>
    /// <exception cref="IOException"><paramref name="output"/> cannot be written.</exception>
    public Task<long> SaveSnapshotAsync(
        Stream output, IProgress<SnapshotProgress>? progress = null, CancellationToken cancellationToken = default) =>
        DownloadSnapshotAsync(output, isLocal: false, progress, cancellationToken);

    /// <inheritdoc cref="SaveSnapshotAsync"/>
    /// <param name="isLocal">Whether to accept a node's own state, which may lack acknowledged writes.</param>
    internal async Task<long> DownloadSnapshotAsync(
        Stream output, bool isLocal, IProgress<SnapshotProgress>? progress, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(output);
        var endpoints = await _invoker.Pool.EndpointsAsync(cancellationToken).ConfigureAwait(false);
        var first = await SilenceProbe.ChooseAsync(
            endpoints, 0, isGrpc: true, _options.Timeout, _options.Time, cancellationToken)
            .ConfigureAwait(false);
        var problems = new List<string>();
        var causes = FailureCauses.None;
        for (int i = 0, renewals = 0; i < endpoints.Length; i++)
        {
            var endpoint = endpoints[(first + i) % endpoints.Length];
            using var body = new ByteArrayContent(MessageBody.Frame(new V3.SnapshotRequest()));
            var done = 0L;
            string? token = null;
            try
            {
                // Try HTTP Basic credentials first, because logging in for a token needs a quorum, and a local snapshot
                // must be possible without one. Only an etcd server insists on a token.
                token = renewals == 0 && _invoker.Login.Basic is { } basic
                    ? basic
                    : await _invoker.Login.TokenAsync(endpoint, cancellationToken).ConfigureAwait(false);
                await (isLocal ? Task.CompletedTask : CatchUpEtcdAsync(endpoint, token, cancellationToken))
                    .ConfigureAwait(false);
                using var response = await endpoint.OpenAsync(
                    EtcdMethods.Snapshot.Path, body, token, cancellationToken,
                    isLocal ? (KvorumMetadata.LocalSnapshot, "true") : null).ConfigureAwait(false);
                causes |= Endpoint.CausesOf(response);
                var stream = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
                var reader = new MessageReader<V3.SnapshotResponse>(response, stream, EtcdMethods.Snapshot.Parser);
                var omitsHistory = response.Headers.Contains(KvorumMetadata.OmitsHistory);
                return await SnapshotCopy.RunAsync(reader, output, update =>
                {
                    done = update.BytesDone;
                    progress?.Report(update with { OmitsHistory = omitsHistory });
                }, cancellationToken).ConfigureAwait(false);
            }
            catch (SnapshotCopy.OutputException e)
            {
                // Writing to the output failed. Do not fail over: another node's data would be appended to the partial
                // file.
                throw e.Problem;
            }
            catch (GrpcException e) when (AuthErrors.RefusalOf(e.Message) is { } refusal)
            {
                renewals++;
                if (done > 0 || !_invoker.Login.TryDiscard(token, e.Message) || renewals > Login.RenewalsMax)
                {
                    throw refusal;
                }

                i--; // Retry the same endpoint with a new token.
            }
            catch (Exception e) when (e is IOException or HttpRequestException or GrpcException)
            {
                var reason = e is HttpRequestException http ? endpoint.Describe(http) : e.Message;
                problems.Add($"{endpoint.Name}: {reason.TrimEnd('.')}.");
                causes |= Endpoint.CausesOf(e);
                if (done > 0)
                {
                    throw new KvorumUnavailableException(
                        $"The snapshot transfer failed after {done} bytes. {problems[^1]}", e);
                }
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                var limit = _options.ConnectTimeout ?? _options.PingInterval;
                problems.Add($"{endpoint.Name}: no connection within {limit.TotalSeconds:0.0} s.");
            }
        }

        throw new KvorumUnavailableException($"No endpoint sent a snapshot. {string.Join(' ', problems)}")
        { Causes = causes };
    }

    /// <summary>Calls the HTTP API with failover.</summary>
    internal Task<RestResponse> SendAsync(RestRequest request, CancellationToken cancellationToken) =>
        _invoker.SendAsync(request, cancellationToken);

    /// <summary>Calls the HTTP API of one node, once. The node need not be among the endpoints.</summary>
    internal Task<Attempt<RestResponse>> SendToAsync(
        Uri node, RestRequest request, TimeSpan limit, CancellationToken cancellationToken) =>
        _invoker.Pool.At(node).SendAsync(request, PasswordFor(node), limit, cancellationToken);

    /// <summary>
    /// Gets the hash of one node's keys. It uses gRPC, because the JSON gateway cannot authenticate by certificate.
    /// </summary>
    internal Task<Attempt<V3.HashKVResponse>> HashAtAsync(
        Uri node, long revision, TimeSpan limit, CancellationToken cancellationToken) =>
        _invoker.Pool.At(node).CallUnaryAsync(
        EtcdMethods.HashKv, MessageBody.Frame(new V3.HashKVRequest { Revision = revision }), stamp: null,
        PasswordFor(node), limit, _ => { }, cancellationToken);

    private string? PasswordFor(Uri node) => _options.SafeAmong([node]) is [] ? null : _invoker.Login.Basic;

    /// <summary>Makes a linearizable read if the server is etcd, whose snapshots hold only its own state.</summary>
    private static async Task CatchUpEtcdAsync(Endpoint endpoint, string? token, CancellationToken cancellationToken)
    {
        await endpoint.IdentifyAsync(cancellationToken).ConfigureAwait(false);
        if (!endpoint.IsEtcd)
        {
            return;
        }

        var request = new V3.RangeRequest { Key = Messages.ToPb(KeyRange.All.From), CountOnly = true };
        using var body = new ByteArrayContent(MessageBody.Frame(request));
        using var response = await endpoint.OpenAsync(EtcdMethods.Range.Path, body, token, cancellationToken)
            .ConfigureAwait(false);
        var stream = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
        var reader = new MessageReader<V3.RangeResponse>(response, stream, EtcdMethods.Range.Parser);
        if (await reader.ReadAsync(cancellationToken).ConfigureAwait(false) is null)
        {
            var (code, detail) = reader.Status();
            throw new GrpcException(
                code,
                AuthErrors.RefusalOf(detail) is null
                    ? $"{detail}. 'kvorum snapshot save --local' saves this member's own data, which may be outdated"
                    : detail);
        }
    }
}
