using System.Diagnostics;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Client;
using Kvorum.TestSupport;

namespace Kvorum.Benchmarks;

/// <summary><c>idle-clients [plain|tls] [connections]...</c>: what clients with a watch and a lease cost.</summary>
/// <remarks>
/// One node has the heap limit of a 1 GiB container. Each client has its own connection and lease, a watch stream and a
/// keep-alive stream. Exits with 1 if the node did not serve them all.
/// </remarks>
internal static class IdleClientsScenario
{
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(10);

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var isSecure = arguments.OneOf(0, "plain", "tls") == "tls";
        int[] counts = arguments.Values.Length > 1
            ? [.. Enumerable.Range(1, arguments.Values.Length - 1).Select(index => arguments.Count(index, 0))]
            : [1_000, 10_000];
        Console.WriteLine("| Clients | Served | Peak memory (MiB) | Per client (KiB) | Idle CPU | "
            + "One event to all (ms) | All renew (ms) |");
        Console.WriteLine("| ---: | ---: | ---: | ---: | ---: | ---: | ---: |");
        var isComplete = true;
        foreach (var count in counts)
        {
            isComplete &= await MeasureAsync(count, isSecure);
        }

        return isComplete ? 0 : 1;
    }

    private static async Task<bool> MeasureAsync(int count, bool isSecure)
    {
        using var workspace = new Workspace("idle-clients");
        workspace.Variables["DOTNET_GCHeapHardLimit"] = "0x30000000";
        var node = workspace.CreateNodes(Programs.Built, 1)[0];
        node.ExtraUrl = isSecure ? $"https://127.0.0.1:{FreePorts.Block(1)}" : null;
        node.Start(isSecure ? $"{IdleClient.NoPings} --auto-tls" : IdleClient.NoPings);
        node.WaitUntilHealthy();
        using var admin = new KvorumClient(node.Url);
        var leases = new long[count];
        await Parallel.ForAsync(0, count, new ParallelOptions { MaxDegreeOfParallelism = 64 },
            async (i, cancel) => leases[i] = await admin.GrantFixedLeaseAsync(TimeSpan.FromHours(1), cancel));
        var before = node.MemoryMebibytes("VmRSS");
        var clients = await ConnectAsync(new Uri(node.ExtraUrl ?? node.Url), leases, isSecure ? TrustOf(node) : null);
        try
        {
            var cpu = node.Process.CpuTime();
            await Task.Delay(IdleTime);
            var idle = (node.Process.CpuTime() - cpu) / IdleTime;
            var perClient = (node.MemoryMebibytes("VmRSS") - before) * 1024 / clients.Count;
            var clock = Stopwatch.StartNew();
            await admin.PutAsync(IdleClient.Key, "changed");
            await Task.WhenAll(clients.Select(client => client.ReadEventAsync(default)));
            var delivered = clock.ElapsedMilliseconds;
            await Task.WhenAll(clients.Select(client => client.RenewAsync(default)));
            Console.WriteLine($"| {count:N0} | {clients.Count:N0} | {node.MemoryMebibytes("VmHWM"):N0} | "
                + $"{perClient:N0} | {idle:P1} | {delivered:N0} | {clock.ElapsedMilliseconds - delivered:N0} |");
            return clients.Count == count;
        }
        finally
        {
            clients.ForEach(client => client.Dispose());
        }
    }

    private static SslClientAuthenticationOptions TrustOf(StoreNode node) => new()
    {
        TargetHost = "127.0.0.1",
        ApplicationProtocols = [SslApplicationProtocol.Http2],
        CertificateChainPolicy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            CustomTrustStore =
            {
                X509CertificateLoader.LoadCertificateFromFile($"{node.DataPath}/fixtures/client/cert.pem"),
            },
        },
    };

    /// <summary>Stops at the first refusal.</summary>
    private static async Task<List<IdleClient>> ConnectAsync(
        Uri url, long[] leases, SslClientAuthenticationOptions? tls)
    {
        List<IdleClient> clients = [];
        foreach (var batch in leases.Chunk(50))
        {
            var connecting = Array.ConvertAll(batch, lease => IdleClient.ConnectAsync(url, lease, tls, default));
            await ((Task)Task.WhenAll(connecting)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            clients.AddRange(await Task.WhenAll(connecting.Where(task => task.IsCompletedSuccessfully)));
            if (connecting.Any(task => task.IsFaulted))
            {
                break;
            }
        }

        return clients;
    }
}
