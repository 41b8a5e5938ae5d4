using System.Diagnostics;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using Kvorum.Server.Tests.Security;
using Kvorum.TestSupport;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Benchmarks;

/// <summary>
/// One store of the <see cref="PodsScenario"/>. Each load returns its nodes' CPU time in microseconds per key or call.
/// </summary>
internal sealed class PodStore : IDisposable
{
    private const string Prefix = "/registry/pods/";
    private const int Namespaces = 997, Pages = 100, PageKeys = 20, TransactionBytes = 200_000;

    /// <summary>Values are slices of these, too far apart to compress against each other.</summary>
    private static readonly byte[] Text = [.. Enumerable.Range(0, 4_000).SelectMany(number => Pods.Value(number, 0))];

    private readonly StoreNode[] _nodes;
    private readonly TenantCaller[] _callers;
    private readonly string _flags;
    private readonly int _keys, _valueBytes;

    /// <param name="name">An engine or etcd, optionally followed by <c>=PROGRAM</c>.</param>
    /// <param name="authority">
    /// Null for one node. Otherwise the store runs as under Kubernetes: three nodes with TLS for clients and peers,
    /// calls spread over them, one key per transaction, and a watcher of the written keys.
    /// </param>
    public PodStore(Workspace workspace, string name, TestCertificates? authority, int keys, int valueBytes)
    {
        (Name, _keys, _valueBytes) = (name, keys, valueBytes);
        var (engine, program) = name.Split('=') is [var named, var path] ? (named, Path.GetFullPath(path))
            : (name, name == Programs.Etcd ? name : Programs.Published);
        _flags = $"--quota-backend-bytes 8000000000 {(engine == Programs.Etcd ? "" : $"--engine {engine}")}";
        if (authority is null)
        {
            _nodes = workspace.CreateNodes(program, 1);
            _callers = [new(_nodes[0].Url, token: "")];
            return;
        }

        var files = authority.Issue($"node-{Guid.NewGuid():N}");
        _flags += $" --cert-file {files.CertificatePath} --key-file {files.KeyPath} --peer-key-file {files.KeyPath}"
            + $" --peer-cert-file {files.CertificatePath} --peer-trusted-ca-file {authority.RootPath}";
        var port = FreePorts.Block(9);
        _nodes = [.. Enumerable.Range(0, 3).Select(n => new StoreNode(
            workspace, program, $"n{n}", $"http://127.0.0.1:{port + n}", $"https://127.0.0.1:{port + 3 + n}")
        {
            ExtraUrl = $"https://127.0.0.1:{port + 6 + n}",
        })];
        _callers = Array.ConvertAll(_nodes, node => new TenantCaller(node.ExtraUrl!, "", tls: Trusting(authority)));
    }

    public string Name { get; }

    public double DiskMebibytes => _nodes.Max(node => node.DiskBytes) / (double)(1 << 20);

    private bool IsCluster => _nodes.Length > 1;

    private TimeSpan CpuTime => TimeSpan.FromTicks(_nodes.Sum(node => node.Process.CpuTime().Ticks));

    private TenantCaller AnyCaller => _callers[Random.Shared.Next(_callers.Length)];

    /// <summary>Of the largest node.</summary>
    public double MemoryMebibytes(string field) => _nodes.Max(node => node.MemoryMebibytes(field));

    /// <returns>The milliseconds until every node serves a linearizable read.</returns>
    public async Task<double> StartAsync()
    {
        var clock = Stopwatch.StartNew();
        Array.ForEach(_nodes, node => node.Start($"{_flags} {StoreNode.InitialCluster(_nodes)}"));
        Array.ForEach(_nodes, node => node.WaitUntilHealthy());
        clock.Stop();
        await IdleAsync();
        return clock.Elapsed.TotalMilliseconds;
    }

    public Task<double> RestartAsync()
    {
        Array.ForEach(_nodes, node => node.Stop());
        return StartAsync();
    }

    /// <summary>Writes one slice of the keys, and includes the merges and snapshots that follow.</summary>
    /// <returns>Its share of the time per key of the whole fill.</returns>
    public Task<double> FillAsync(int slice, int slices) => MeasureAsync(_keys, async () =>
    {
        const long Prime = 1_000_003; // Scatters the keys.
        var (first, end) = (_keys * slice / slices, _keys * (slice + 1) / slices);
        var batches = Enumerable.Range(first, end - first).Select(number => (int)(number * Prime % _keys))
            .Chunk(IsCluster ? 1 : Math.Min(128, TransactionBytes / _valueBytes));
        var watching = IsCluster ? WatchAsync((await AnyCaller.GetAsync(Prefix)).Header.Revision, end - first) : null;
        await Parallel.ForEachAsync(
            batches, new ParallelOptions { MaxDegreeOfParallelism = IsCluster ? 32 : 8 },
            async (batch, _) => await AnyCaller.CallAsync(
                "KV/Txn", new V3.TxnRequest { Success = { batch.Select(PutOf) } }));
        await (watching ?? Task.CompletedTask);
        await IdleAsync();
    });

    public Task<double> ReadAtRandomAsync() => CallAsync(100, 20_000, async () =>
        Expect(_valueBytes, (await AnyCaller.GetAsync(Key(Random.Shared.Next(_keys)))).Kvs.Single().Value.Length));

    public Task<double> ReadFirstPagesAsync() => CallAsync(20, 2_000, async () =>
    {
        var number = Random.Shared.Next(Namespaces);
        var prefix = Namespace(number);
        var page = await RangeAsync(TenantCaller.Bytes(prefix), prefix, PageKeys);
        Expect((_keys - number + Namespaces - 1) / Namespaces, page.Count);
    });

    public Task<double> ListAsync() => MeasureAsync(_keys, async () =>
    {
        var start = TenantCaller.Bytes(Prefix);
        for (long left = _keys; left > 0;)
        {
            var page = await RangeAsync(start, Prefix, Math.Max(1, _keys / Pages));
            Expect(left, page.Count);
            left -= page.Kvs.Count;
            start = ByteString.CopyFrom([.. page.Kvs[^1].Key, 0]);
        }
    });

    public void Dispose() => Array.ForEach(_callers, caller => caller.Dispose());

    private static SslClientAuthenticationOptions Trusting(TestCertificates authority) => new()
    {
        CertificateChainPolicy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            CustomTrustStore = { X509CertificateLoader.LoadCertificateFromFile(authority.RootPath) },
        },
    };

    private static string Namespace(int number) => $"{Prefix}ns-{number % Namespaces:D3}/";

    private static string Key(int number) => $"{Namespace(number)}pod-{number:D8}";

    private static void Expect(long expected, long found)
    {
        if (expected != found)
        {
            throw new IOException($"Expected {expected}, found {found}.");
        }
    }

    private V3.RequestOp PutOf(int number) => new()
    {
        RequestPut = new()
        {
            Key = TenantCaller.Bytes(Key(number)),
            Value = UnsafeByteOperations.UnsafeWrap(
                Text.AsMemory(new Random(number).Next(Text.Length - _valueBytes), _valueBytes)),
        },
    };

    private async Task WatchAsync(long afterRevision, int events)
    {
        var create = new V3.WatchCreateRequest
        {
            Key = TenantCaller.Bytes(Prefix),
            RangeEnd = TenantCaller.EndOf(Prefix),
            StartRevision = afterRevision + 1,
            PrevKv = true,
        };
        await foreach (var response in _callers[0].FollowAsync(create, CancellationToken.None))
        {
            if ((events -= response.Events.Count) <= 0)
            {
                break;
            }
        }

        Expect(0, events);
    }

    /// <summary>Waits for half a second in which each node uses at most 30 ms of CPU time on average.</summary>
    private async Task IdleAsync()
    {
        for (var before = TimeSpan.MinValue / 2; CpuTime - before > _nodes.Length * TimeSpan.FromMilliseconds(30);)
        {
            before = CpuTime;
            await Task.Delay(TimeSpan.FromSeconds(0.5));
        }
    }

    private async Task<V3.RangeResponse> RangeAsync(ByteString start, string prefix, int limit) =>
        V3.RangeResponse.Parser.ParseFrom(await AnyCaller.CallAsync(
            "KV/Range", new V3.RangeRequest { Key = start, RangeEnd = TenantCaller.EndOf(prefix), Limit = limit }));

    private Task<double> CallAsync(int callers, int calls, Func<Task> call) => MeasureAsync(
        calls,
        () => Parallel.ForAsync(
            0, calls, new ParallelOptions { MaxDegreeOfParallelism = callers }, async (_, _) => await call()));

    private async Task<double> MeasureAsync(int count, Func<Task> work)
    {
        var before = CpuTime;
        await work();
        return (CpuTime - before).TotalMicroseconds / count;
    }
}
