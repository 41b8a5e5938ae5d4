using Microsoft.Extensions.Hosting;

namespace Kvorum.Orleans.Tests;

public sealed class RestoreTests
{
    [Theory]
    [InlineData(Recovery.Restore)]
    [InlineData(Recovery.Empty)]
    [Trait("Campaign", "sample")]
    public Task Silos_from_before_and_after_a_restore_activate_each_grain_once(Recovery how) =>
        Cluster.RunAsync(1, async cluster =>
        {
            using var silos = new Silos();
            var url = cluster.Nodes[0].ClientUrl;
            var first = await silos.StartAsync(url);
            var backup = await cluster.BackUpAsync();
            await silos.StartAsync(url);
            await silos.StartAsync(url);
            var before = await first.Get<IMembershipTable>().ReadAllAsync();
            await PortsAsync(first);

            await cluster.RecoverAsync(how, backup);

            using var observer = Hosts.Silo(silo => silo.UseKvorumClustering(url)); // Not started: it repairs nothing.
            var table = observer.Get<IMembershipTable>();
            await Wait.UntilAsync("the repair", Wait.Usual, async () => await table.ReadAllAsync() is var now
                && now.Version.Version > before.Version.Version && now.Members.Count == 3);
            await silos.StartAsync(url);
            await Wait.UntilAsync("four silos in every view", Wait.Usual, () => silos.All.TrueForAll(silo =>
                silo.Get<IClusterMembershipService>().CurrentSnapshot.Members.Values
                    .Count(member => member.Status is SiloStatus.Active) == 4));

            // Orleans' directory allows duplicates while it hands entries to a new silo. Two clusters would keep them.
            await Wait.UntilAsync("one activation of each grain", Wait.Usual, async () =>
                await Task.WhenAll(silos.All.Select(PortsAsync)) is var seen
                && seen.All(ports => ports.SequenceEqual(seen[0])));
            await Task.WhenAll(silos.All.Select(silo => silo.StopAsync()));
        });

    private static Task<int[]> PortsAsync(IHost silo) => Task.WhenAll(
        Enumerable.Range(0, 20).Select(n => silo.Get<IGrainFactory>().GetGrain<IJournalGrain>($"{n}").SiloPortAsync()));

    /// <summary>Disposed before the cluster: without its store, each silo would take minutes to stop.</summary>
    private sealed class Silos : IDisposable
    {
        public List<IHost> All { get; } = [];

        public async Task<IHost> StartAsync(string url)
        {
            var host = Hosts.Silo(silo => silo.UseKvorumClustering(url)
                .AddKvorumGrainStorageAsDefault(options => options.ClientOptions = Hosts.OptionsFor(url)));
            All.Add(host);
            await host.StartAsync();
            return host;
        }

        public void Dispose() => All.ForEach(silo => silo.Dispose());
    }
}
