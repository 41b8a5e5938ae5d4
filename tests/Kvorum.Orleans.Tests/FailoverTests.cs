using Kvorum.Client;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Storage;

namespace Kvorum.Orleans.Tests;

/// <summary>Three silos and three nodes, each a process, and an Orleans client.</summary>
[Trait("Campaign", "sample")]
public sealed class FailoverTests : IDisposable
{
    public const string Started = "The silo has started.";

    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(3);

    private readonly int _firstPort = FreePorts.Block(6);
    private readonly List<KvorumProcess> _silos = [];

    [Fact]
    public Task No_state_is_lost_when_a_silo_and_the_leader_are_killed() => Cluster.RunAsync(3, async cluster =>
    {
        var endpoints = string.Join(',', cluster.Nodes.Select(node => node.ClientUrl));
        _silos.AddRange(Enumerable.Range(0, 3).Select(i => StartSilo(endpoints, _firstPort + (2 * i))));
        await Wait.UntilAsync("three silos", Limit, () => _silos.TrueForAll(silo => silo.Output.Contains(Started)));
        Note("silos started");
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.UseOrleansClient(client => client.UseKvorumClustering(endpoints)
            .Configure<ClusterOptions>(options => (options.ServiceId, options.ClusterId) = ("shop/ü", "blue/1")));
        using var host = builder.Build();
        await host.StartAsync();
        var factory = host.Get<IGrainFactory>();
        var grains = Enumerable.Range(0, 24).Select(n => factory.GetGrain<IJournalGrain>($"{n}")).ToArray();
        await Task.WhenAll(grains.Select(grain => RetryAsync(grain.RemindAsync)));
        var victimPort = await grains[0].SiloPortAsync();
        var leader = await cluster.LeaderAsync();

        var counts = await AppendAroundAsync(grains, () =>
        {
            Note("killing");
            leader.Kill();
            _silos[(victimPort - _firstPort) / 2].Kill();
        });

        Note("all grains written again");
        foreach (var (grain, count) in grains.Zip(counts))
        {
            await RetryAsync(async () =>
                Assert.Equal(Enumerable.Range(0, count).Select(n => $"{n}"), await grain.ReadAsync()));
        }

        var silos = await factory.GetGrain<IManagementGrain>(0).GetHosts();
        Assert.Equal(SiloStatus.Dead, silos.Single(silo => silo.Key.Endpoint.Port == victimPort).Value);
        var recoveredAt = DateTime.UtcNow;
        await Task.WhenAll(grains.Select(grain =>
            Wait.UntilAsync("a reminder", Limit, async () => await grain.RemindedAtAsync() > recoveredAt)));
        Note("all reminders delivered");
        await ErrorsReachTheClientAsync(grains[0], endpoints);
    });

    public void Dispose()
    {
        foreach (var silo in _silos)
        {
            Note($"silo {silo.Pid}\n{silo.Output}\n{silo.Errors}");
            silo.Dispose();
        }
    }

    private static void Note(string text) =>
        TestContext.Current.TestOutputHelper?.WriteLine($"{DateTime.UtcNow:HH:mm:ss.f} {text}");

    /// <summary>Every grain is written before, during and after the fault. Returns the acknowledged counts.</summary>
    private static async Task<int[]> AppendAroundAsync(IJournalGrain[] grains, Action fault)
    {
        var counts = new int[grains.Length];
        var ends = grains.Select(_ => int.MaxValue).ToArray();
        var writers = Task.WhenAll(grains.Select(async (grain, i) =>
        {
            while (counts[i] < Volatile.Read(ref ends[i]))
            {
                await RetryAsync(() => grain.AppendAsync($"{counts[i]}"));
                Interlocked.Increment(ref counts[i]);
            }
        }));
        await Wait.UntilAsync("writes to every grain", Limit, () => counts.Min() >= 3);
        fault();
        for (var i = 0; i < grains.Length; i++)
        {
            Volatile.Write(ref ends[i], Volatile.Read(ref counts[i]) + 5);
        }

        await writers;
        return counts;
    }

    private static async Task ErrorsReachTheClientAsync(IJournalGrain grain, string endpoints)
    {
        using var kvorum = new KvorumClient(Hosts.OptionsFor(endpoints));
        var stored = await kvorum.GetAsync("orleans/shop%2Fü/state/journal/0/journal");
        Assert.NotNull(stored);
        await kvorum.PutAsync(stored.Key, stored.Value);
        await Assert.ThrowsAsync<InconsistentStateException>(() => grain.AppendAsync("stale"));

        var failure = await Assert.ThrowsAsync<KvorumProviderException>(
            () => grain.AppendAsync(new string('x', 2_000_000)));
        Assert.Contains("1572864", failure.Message, StringComparison.Ordinal);
        Assert.True(failure.IsSafeToRetry);
        Assert.Equal(stored.Value, (await kvorum.GetAsync(stored.Key))?.Value);
    }

    /// <summary>Orleans waits 30 s for a call that was lost with its gateway, so this repeats it sooner.</summary>
    private static Task RetryAsync(Func<Task> call)
    {
        var patience = TimeSpan.FromSeconds(2);
        return Wait.UntilAsync("a grain call", Limit, async () =>
        {
            try
            {
                await call().WaitAsync(patience);
                return true;
            }
            catch (TimeoutException)
            {
                patience *= 2;
            }
            catch (OrleansException)
            {
                await Task.Delay(100); // Rejections are immediate until the silo is declared dead.
            }

            return false;
        });
    }

    private static KvorumProcess StartSilo(string endpoints, int port) => KvorumProcess.Start(
        KvorumProcess.BuiltProgram("Kvorum.Orleans.Tests"),
        [
            "silo", endpoints, $"Port={port}", "Orleans:ServiceId=shop/ü", "Orleans:ClusterId=blue/1",
            .. ((string[])["Clustering", "Reminders", "GrainStorage:Default"]).SelectMany(section =>
                (string[])[$"Orleans:{section}:ProviderType=Kvorum", $"Orleans:{section}:ServiceKey=kv"]),
        ],
        new Dictionary<string, string>());
}
