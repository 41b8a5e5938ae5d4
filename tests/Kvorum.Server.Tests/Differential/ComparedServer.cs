using Google.Protobuf;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Tests.Etcd;

namespace Kvorum.Server.Tests.Differential;

/// <summary>How a request ended; a request on a stream that is rightly not answered has no response.</summary>
internal sealed record Answer(GrpcStatusCode Code, string Detail, IMessage? Response)
{
    public static Answer Of(IMessage? response) => new(GrpcStatusCode.Ok, "", response);

    public override string ToString() =>
        Code is GrpcStatusCode.Ok ? Response is null ? "nothing" : MessageTree.Text(Response) : $"{Code}: {Detail}";
}

/// <summary>One of the servers that get the same requests: a message's type says where it goes.</summary>
internal sealed class ComparedServer(string name, Uri url, bool isBesideEtcd35 = false) : IDisposable
{
    /// <summary>A lease with less to live could end while its sequence is played.</summary>
    private const long LastingTtlSeconds = 100;

    private readonly EtcdClient _client = new(url);
    private GrpcStream<LeaseKeepAliveResponse>? _renewals;

    public string Name { get; } = name;

    /// <summary>The stream of watchers of this sequence.</summary>
    public WatchRecord? Watches { get; private set; }

    public async Task<Answer> AskAsync(IMessage request)
    {
        try
        {
            return Answer.Of(await SendAsync(request) is { } response ? ListedDifferences.Remove(response) : null);
        }
        catch (GrpcException failure)
        {
            return new Answer(failure.Code, failure.Detail, null);
        }
        catch (TimeoutException)
        {
            return new Answer(GrpcStatusCode.DeadlineExceeded, "no answer came", null);
        }
    }

    public Task<long> RevisionAsync() => _client.RevisionAsync();

    /// <summary>Ends all streams, leases and keys.</summary>
    /// <returns>The revision then.</returns>
    public async Task<long> ClearAsync()
    {
        EndStreams();
        foreach (var lease in (await _client.LeasesAsync()).Leases)
        {
            await _client.RevokeAsync(lease.ID);
        }

        return (await _client.DeleteAsync("\0", "\0")).Header.Revision;
    }

    /// <summary>Writes up to a revision at which there is no key; nothing before it is readable.</summary>
    public async Task AdvanceAsync(long revision)
    {
        while ((await _client.PutAsync("a", "")).Header.Revision < revision - 1)
        {
        }

        await _client.DeleteAsync("a");
        await _client.CompactAsync(revision, isPhysical: true);
    }

    public void EndStreams()
    {
        _renewals?.Dispose();
        _renewals = null;
        Watches?.Dispose();
        Watches = null;
    }

    public void Dispose()
    {
        EndStreams();
        _client.Dispose();
    }

    private async Task<IMessage?> SendAsync(IMessage request) => request switch
    {
        RangeRequest range => await _client.RangeAsync(range),
        PutRequest put => await _client.PutAsync(put),
        DeleteRangeRequest delete => await UnaryAsync("KV/DeleteRange", delete, DeleteRangeResponse.Parser),
        TxnRequest txn => await _client.TxnAsync(txn),
        CompactionRequest compaction => await UnaryAsync("KV/Compact", compaction, CompactionResponse.Parser),
        LeaseGrantRequest grant => await GrantAsync(grant),
        LeaseRevokeRequest revoke => await UnaryAsync("Lease/LeaseRevoke", revoke, LeaseRevokeResponse.Parser),
        LeaseTimeToLiveRequest look =>
            await UnaryAsync("Lease/LeaseTimeToLive", look, LeaseTimeToLiveResponse.Parser),
        LeaseLeasesRequest => await _client.LeasesAsync(),
        LeaseKeepAliveRequest renewal => await RenewAsync(renewal),
        WatchRequest watch =>
            await (Watches ??= new WatchRecord(await _client.WatchAsync(), isBesideEtcd35)).AskAsync(watch),
        _ => throw new ArgumentException($"Expected a request of etcd's interface, found {request.Descriptor.Name}."),
    };

    private Task<TResponse> UnaryAsync<TRequest, TResponse>(
        string method, TRequest request, MessageParser<TResponse> parser)
        where TRequest : IMessage<TRequest>
        where TResponse : class, IMessage<TResponse> =>
        _client.Grpc.UnaryAsync($"/etcdserverpb.{method}", request, parser);

    /// <summary>An id that the server drew, or a lease that ends soon, would make what follows differ.</summary>
    private async Task<LeaseGrantResponse> GrantAsync(LeaseGrantRequest request)
    {
        var response = await UnaryAsync("Lease/LeaseGrant", request, LeaseGrantResponse.Parser);
        if (request.ID == 0 || response.TTL < LastingTtlSeconds)
        {
            try
            {
                await _client.RevokeAsync(response.ID);
            }
            catch (GrpcException failure) when (failure.Code is GrpcStatusCode.NotFound)
            {
                // It has ended by itself meanwhile.
            }
        }

        response.ID = request.ID == 0 && response.ID > 0 ? 0 : response.ID;
        return response;
    }

    private async Task<LeaseKeepAliveResponse> RenewAsync(LeaseKeepAliveRequest request)
    {
        _renewals ??= await _client.KeepAliveAsync();
        await _renewals.WriteAsync(request);
        return await _renewals.NextAsync();
    }
}
