using System.Diagnostics;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Benchmarks;

/// <summary><c>tenants [seconds] [floods]</c>: what one user's flood does to another, on Kvorum and on etcd.</summary>
/// <remarks>
/// For each flood, a new Kvorum node has the heap limit of a 256 MiB container, and a new etcd node has no limit. One
/// after the other is loaded by a <see cref="TenantFlood"/> and called by a <see cref="CalmTenant"/>. Exits with 1 if,
/// on Kvorum, a request of that user fails, its lease ends or the node does not survive. Latency has no target.
/// </remarks>
internal static class TenantsScenario
{
    /// <summary>etcd has no sessions.</summary>
    private const string OnlyOnKvorum = "sessions";

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var time = arguments.Seconds(0, 6);
        var floods = arguments.Names(1, TenantFlood.All.Keys);
        var etcd = Programs.Run(Programs.Etcd, "--version").Split('\n')[0].Replace(" Version:", "");

        Console.WriteLine("| flood | store | its attempts accepted | refused | other user's requests | failed "
            + "| lease | node | median in ms | p99 | slowest |");
        Console.WriteLine("| --- | --- | ---: | ---: | ---: | ---: | --- | --- | ---: | ---: | ---: |");
        var isUnharmed = true;
        foreach (var flood in floods)
        {
            isUnharmed &= await MeasureAsync(flood, "Kvorum", Programs.Built, time);
            if (flood != OnlyOnKvorum)
            {
                await MeasureAsync(flood, etcd, Programs.Etcd, time);
            }
        }

        return isUnharmed ? 0 : 1;
    }

    /// <returns>Whether the flood took place, and harmed neither the other user nor the node.</returns>
    private static async Task<bool> MeasureAsync(string name, string store, string program, TimeSpan time)
    {
        using var workspace = new Workspace("tenants");
        workspace.Variables["DOTNET_GCHeapHardLimit"] = "0xC000000";
        var node = workspace.StartCluster(program, 1, "--bcrypt-cost 4")[0];
        workspace.Variables.Clear();
        await PrepareAsync(node, name, hasQuotas: program != Programs.Etcd);
        await using var calm = await CalmTenant.ConnectAsync(node);

        var flood = workspace.Start(
            "dotnet",
            $"\"{typeof(TenantFlood).Assembly.Location}\" tenant-flood {name} {new Uri(node.Url).Port} "
                + node.LogIn("noisy"),
            readsOutput: true);
        await CountAsync(flood); // It has started.
        var latencies = await calm.CallAsync(time);
        var (accepted, refused) = await CountAsync(flood);
        flood.SetPaused(true); // It keeps what it holds. If it ended, etcd would log each broken call.

        var hasLease = await calm.FindLeaseAsync();
        var hasSurvived = hasLease is not null && !node.Process.HasExited;
        var lease = hasLease switch { true => "kept", false => "lost", null => "unknown" };
        var state = hasSurvived ? "survived" : node.Process.HasExited ? "exited" : "no response";
        string[] failures = [.. calm.Failures];
        Console.WriteLine($"| {name} | {store} | {accepted:N0} | {refused:N0} | {latencies.Length:N0} "
            + $"| {failures.Length:N0} | {lease} | {state} | {latencies.Median():N1} | {latencies.Percentile(99):N1} "
            + $"| {latencies.Max():N1} |");
        string[] problems = accepted > 0 ? failures : ["The node accepted nothing of the flood.", .. failures];
        foreach (var problem in problems.Distinct().Take(3))
        {
            await Console.Error.WriteLineAsync($"{name} on {store}: {problem}");
        }

        return problems.Length == 0 && hasLease is true && hasSurvived;
    }

    private static async Task PrepareAsync(StoreNode node, string flood, bool hasQuotas)
    {
        node.WaitUntilHealthy();
        node.AddUser(CalmTenant.User, CalmTenant.Prefix);
        node.AddUser("noisy", TenantFlood.Prefix);
        if (hasQuotas && flood is ("history" or "values" or "memory"))
        {
            node.SetQuota($"prefixes?prefix={TenantFlood.Prefix}", """{"bytes":8388608}""");
        }

        node.EnableAuth();
        using var root = new TenantCaller(node.Url, node.LogIn("root"));
        var keys = flood switch
        {
            "apply" or "reads" or "pages" => TenantFlood.RangeKeys,
            "tombstones" => TenantFlood.DeletedKeys,
            _ => 0,
        };
        var concurrently = new ParallelOptions { MaxDegreeOfParallelism = 16 };
        await Parallel.ForEachAsync(Enumerable.Range(0, keys).Chunk(125), concurrently, async (numbers, _) =>
            await root.CallAsync("KV/Txn", new V3.TxnRequest { Success = { numbers.Select(PutOf) } }));
        if (flood is "tombstones")
        {
            await root.CallAsync("KV/DeleteRange", TenantFlood.WholeRange);
        }

        if (flood is "renewals" or "repeated-renewals")
        {
            using var noisy = new TenantCaller(node.Url, node.LogIn("noisy"));
            await Parallel.ForEachAsync(TenantFlood.LeaseIds, concurrently, async (id, _) =>
                await noisy.CallAsync("Lease/LeaseGrant", new V3.LeaseGrantRequest { ID = id, TTL = 3_600 }));
        }

        static V3.RequestOp PutOf(int number) =>
            new() { RequestPut = new() { Key = TenantCaller.Bytes($"{TenantFlood.RangePrefix}{number}") } };
    }

    private static async Task<(long Accepted, long Refused)> CountAsync(Process flood)
    {
        await flood.StandardInput.WriteLineAsync();
        return (await flood.StandardOutput.ReadLineAsync())?.Split(' ') is [var accepted, var refused]
            ? (long.Parse(accepted, null), long.Parse(refused, null))
            : throw new IOException("The flood has ended.");
    }
}
