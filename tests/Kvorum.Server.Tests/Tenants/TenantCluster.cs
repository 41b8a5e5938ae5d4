using Kvorum.Protocol.Etcd;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Server.Security;
using Kvorum.Server.Tests.Auth;
using Kvorum.Server.Tests.Etcd;
using Kvorum.Server.Tests.Security;

namespace Kvorum.Server.Tests.Tenants;

public enum Proof
{
    Token,
    Basic,
    Certificate,
}

/// <summary>A node with a small budget, and the users root, alice and bob, who all authenticate in one way.</summary>
internal sealed class TenantCluster(SecuredCluster secured, Proof proof, TestCertificates? certificates)
    : IAsyncDisposable
{
    public const int BudgetBytes = 8 << 20;

    private readonly List<TenantClient> _clients = [];

    public SecuredCluster Secured => secured;

    public RequestGate Gate => secured.Nodes.Servers[0].Context.Gate;

    public MemoryBudget Budget => Gate.Budget;

    public static async Task<TenantCluster> StartAsync(Proof proof = Proof.Token, bool enables = true)
    {
        var certificates = proof is Proof.Certificate ? new TestCertificates() : null;
        var secured = await SecuredCluster.StartAsync(
            1,
            options => options with
            {
                BudgetBytes = BudgetBytes,
                ClientTls = options.ClientTls with { DemandsCertificate = certificates is not null },
            },
            enables, certificates);
        await secured.AddUserAsync("bob", "app");
        return new TenantCluster(secured, proof, certificates);
    }

    public static Task UntilAsync(Func<bool> condition) =>
        Wait.UntilAsync("the condition", Peers.TestNode.Patience, condition);

    /// <param name="user">Null for an anonymous client.</param>
    public async Task<TenantClient> ConnectAsync(string? user)
    {
        var url = secured.Nodes.Url(1, "/");
        var etcd = new EtcdClient(url, certificates is null ? null : TlsClient.Open(certificates.Issue(user ?? "")));
        _clients.Add(new TenantClient(etcd, (user, proof) switch
        {
            (null, _) or (_, Proof.Certificate) => [],
            (_, Proof.Basic) => [("authorization", SecuredCluster.Basic(user))],
            _ => [("token", await secured.LogInAsync(user))],
        }));
        return _clients[^1];
    }

    public async Task SetAsync(Kv.Quota quota)
    {
        var result = await Gate.ForServer().ProposeAsync(new Kv.SetQuota(quota), Gate.Timeout, SecuredCluster.Cancel);
        Assert.Equal(Kv.CommandStatus.Ok, result.Status);
    }

    public UserLoad LoadOf(string user) => Gate.Tenants.Load().Single(load => load.User == user);

    public Tenant TenantOf(string user) =>
        Gate.Tenants.Of(Gate.Auth.FindUser(user) ?? throw new ArgumentException(user));

    public async ValueTask DisposeAsync()
    {
        _clients.ForEach(client => client.Dispose());
        await secured.DisposeAsync();
        certificates?.Dispose();
    }
}

/// <summary>One user's connection.</summary>
internal sealed class TenantClient(EtcdClient etcd, (string Name, string Value)[] metadata) : IDisposable
{
    private readonly List<IDisposable> _streams = [];

    public EtcdClient Etcd => etcd;

    public (string Name, string Value)[] Metadata => metadata;

    public static async Task<WatchResponse> CreateAsync(GrpcStream<WatchResponse> stream, string key = "app/w")
    {
        await stream.WriteAsync(new WatchRequest { CreateRequest = new() { Key = EtcdClient.Bytes(key) } });
        return await stream.NextAsync();
    }

    public Task<PutResponse> PutAsync(string key, int bytes = 1) => etcd.PutAsync(
        new PutRequest { Key = EtcdClient.Bytes(key), Value = EtcdClient.Bytes(new string('v', bytes)) }, metadata);

    public Task<RangeResponse> GetAsync(string key) =>
        etcd.RangeAsync(new RangeRequest { Key = EtcdClient.Bytes(key) }, metadata);

    public async Task<GrpcStream<WatchResponse>> OpenAsync()
    {
        var stream = await etcd.WatchAsync(metadata);
        _streams.Add(stream);
        return stream;
    }

    /// <summary>A new stream with a watcher of app/w.</summary>
    public async Task<GrpcStream<WatchResponse>> WatchAsync()
    {
        var stream = await OpenAsync();
        Assert.Equal("", (await CreateAsync(stream)).CancelReason);
        return stream;
    }

    public void Dispose()
    {
        _streams.ForEach(stream => stream.Dispose());
        _streams.Clear();
        etcd.Dispose();
    }
}
