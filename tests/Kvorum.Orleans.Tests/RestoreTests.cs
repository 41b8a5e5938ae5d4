using Kvorum.Client.Tests;
using Kvorum.SystemTests.Running;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Orleans.Tests;

public sealed class RestoreTests : IDisposable
{
    private readonly List<IHost> _silos = [];

    [Theory]
    [InlineData(Recovery.Restore)]
    [InlineData(Recovery.Empty)]
    [Trait("Campaign", "sample")]
    public Task Silos_from_before_and_after_a_restore_activate_each_grain_once(Recovery how) =>
        Cluster.RunAsync(1, async cluster =>
        {
            var url = cluster.Nodes[0].ClientUrl;
            var first = await StartAsync(url);
            var backup = await cluster.BackUpAsync();
            await StartAsync(url);
            await StartAsync(url);
            var before = await first.Get<IMembershipTable>().ReadAllAsync();
            await PortsAsync(first);

            await cluster.RecoverAsync(how, backup);

            using var observer = Hosts.Silo(silo => silo.UseKvorumClustering(url)); // Not started: it repairs nothing.
            var table = observer.Get<IMembershipTable>();
            await Wait.UntilAsync("the repair", Wait.Usual, async () => await table.ReadAllAsync() is var now
                && now.Version.Version > before.Version.Version && now.Members.Count == 3);
            await StartAsync(url);
            await Wait.UntilAsync("four silos in every view", Wait.Usual, () => _silos.TrueForAll(silo =>
                silo.Get<IClusterMembershipService>().CurrentSnapshot.Members.Values
                    .Count(member => member.Status is SiloStatus.Active) == 4));
            var ports = await PortsAsync(first);
            foreach (var silo in _silos)
            {
                Assert.Equal(ports, await PortsAsync(silo));
            }

            await Task.WhenAll(_silos.Select(silo => silo.StopAsync()));
        });

    public void Dispose() => _silos.ForEach(silo => silo.Dispose());

    private static Task<int[]> PortsAsync(IHost silo) => Task.WhenAll(
        Enumerable.Range(0, 20).Select(n => silo.Get<IGrainFactory>().GetGrain<IJournalGrain>($"{n}").SiloPortAsync()));

    private async Task<IHost> StartAsync(string url)
    {
        var host = Hosts.Silo(silo => silo.UseKvorumClustering(url)
            .AddKvorumGrainStorageAsDefault(options => options.ClientOptions = Hosts.OptionsFor(url)));
        _silos.Add(host);
        await host.StartAsync();
        return host;
    }
}
