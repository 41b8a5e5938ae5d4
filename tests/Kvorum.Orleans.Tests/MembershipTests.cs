using System.Net;
using Kvorum.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Messaging;

namespace Kvorum.Orleans.Tests;

[Collection(nameof(NodeCollection))]
public sealed class MembershipTests(NodeFixture node)
{
    private static readonly DateTime Noon = new DateTime(2026, 1, 1, 12, 0, 0, DateTimeKind.Utc).AddTicks(1);

    [Fact]
    public async Task A_row_is_read_as_it_was_written()
    {
        using var host = node.Silo();
        var table = host.Get<IMembershipTable>();
        var entry = Entry(1);
        entry.SiloAddress = SiloAddress.New(IPAddress.IPv6Loopback, 11111, 7);
        (entry.HostName, entry.SiloName, entry.RoleName) = ("хост", "a/b", "r");
        (entry.UpdateZone, entry.FaultZone) = (2, 3);
        entry.AddSuspector(Entry(2).SiloAddress, Noon.AddHours(1));
        Assert.Empty((await table.ReadRowAsync(entry.SiloAddress)).Members);

        await InsertAsync(table, entry);

        foreach (var data in new[] { await table.ReadAllAsync(), await table.ReadRowAsync(entry.SiloAddress) })
        {
            var read = Assert.Single(data.Members).Item1;
            Assert.Equal(1, data.Version.Version);
            Assert.Equal(entry.ToFullString(), read.ToFullString());
            Assert.Equal(entry.SiloAddress, read.SiloAddress);
            Assert.Equal((Noon, DateTimeKind.Utc), (read.StartTime, read.StartTime.Kind));
            Assert.Equal(entry.SuspectTimes, read.SuspectTimes);
        }
    }

    [Fact]
    public Task The_watch_of_the_table_leaves_a_hung_member_after_a_compaction() => Cluster.RunAsync(1, async cluster =>
    {
        var hour = TimeSpan.FromHours(1);
        using var hung = new HungMember(await cluster.LeaderAsync());
        using var client = new KvorumClient(
            new KvorumClientOptions { Endpoints = hung.Endpoints, Timeout = hour, PingInterval = hour });
        using var host = Hosts.Silo(silo => silo.UseKvorumClustering().Services.AddSingleton(client));
        var table = host.Get<IMembershipTable>();

        await hung.RequireWatchMovesAsync(() => table.InitializeMembershipTableAsync(true), () => table.ReadAllAsync());
    });

    [Fact]
    public async Task A_write_needs_the_current_table_version_and_row()
    {
        using var host = node.Silo();
        var table = host.Get<IMembershipTable>();
        var empty = (await table.ReadAllAsync()).Version;
        var raced = await Task.WhenAll(
            Enumerable.Range(1, 8).Select(n => table.InsertRowAsync(Entry(n), empty.Next())));
        Assert.Single(raced, won => won);
        var first = await table.ReadAllAsync();
        var (entry, eTag) = Assert.Single(first.Members);

        Assert.False(await table.InsertRowAsync(entry, first.Version.Next()));
        Assert.False(await table.UpdateRowAsync(entry, eTag, empty.Next()));
        Assert.False(await table.UpdateRowAsync(Entry(9), "", first.Version.Next()));
        Assert.Equal(first.Version, (await table.ReadAllAsync()).Version);
        Assert.True(await table.UpdateRowAsync(entry, eTag, first.Version.Next()));

        var second = (await table.ReadAllAsync()).Version;
        Assert.Equal(2, second.Version);
        Assert.False(await table.UpdateRowAsync(entry, eTag, second.Next()));
    }

    [Fact]
    public async Task A_heartbeat_neither_blocks_an_update_nor_is_undone_by_it()
    {
        using var host = node.Silo();
        var table = host.Get<IMembershipTable>();
        await InsertAsync(table, Entry(1));
        var before = await table.ReadAllAsync();
        var (entry, eTag) = before.Members[0];

        await table.UpdateIAmAliveAsync(new() { SiloAddress = entry.SiloAddress, IAmAliveTime = Noon.AddHours(1) });
        await table.UpdateIAmAliveAsync(Entry(2)); // Has no row.
        Assert.Equal(before.Version, (await table.ReadAllAsync()).Version);
        entry.Status = SiloStatus.ShuttingDown;
        Assert.True(await table.UpdateRowAsync(entry, eTag, before.Version.Next()));

        var after = Assert.Single((await table.ReadAllAsync()).Members).Item1;
        Assert.Equal((SiloStatus.ShuttingDown, Noon.AddHours(1)), (after.Status, after.IAmAliveTime));
    }

    [Fact]
    public async Task Cleanup_removes_only_dead_silos_without_a_recent_update()
    {
        using var host = node.Silo("cleanup");
        var table = host.Get<IMembershipTable>();
        var limit = Noon.AddHours(1);
        var (old, voted, alive) = (Entry(1, SiloStatus.Dead), Entry(2, SiloStatus.Dead), Entry(3, SiloStatus.Dead));
        voted.AddSuspector(old.SiloAddress, limit);
        await InsertAsync(table, old, voted, alive, Entry(4), Entry(5, SiloStatus.Joining));
        await table.UpdateIAmAliveAsync(old);
        await table.UpdateIAmAliveAsync(new() { SiloAddress = alive.SiloAddress, IAmAliveTime = limit });

        await table.CleanupDefunctSiloEntriesAsync(new DateTimeOffset(limit).ToOffset(TimeSpan.FromHours(5)));
        await table.UpdateIAmAliveAsync(old);

        var left = await table.ReadAllAsync();
        Assert.Equal([2, 3, 4, 5], left.Members.Select(member => member.Item1.SiloAddress.Generation).Order());
        Assert.Equal(5, left.Version.Version);
        Assert.Equal(1, await node.Client.CountAsync(KeyRange.Prefix("orleans/cleanup/members/c/heartbeats/")));
    }

    [Fact]
    public async Task Clusters_with_similar_ids_are_separate()
    {
        (string Service, string Cluster)[] ids = [("a", "b"), ("a", "b/silos"), ("a", "b2"), ("a/members/b", "silos")];
        var hosts = ids.Select(id => node.Silo(id.Service, id.Cluster)).ToList();
        var tables = hosts.ConvertAll(host => host.Get<IMembershipTable>());
        await Task.WhenAll(tables.Select(table => InsertAsync(table, Entry(1))));

        await tables[1].DeleteMembershipTableEntriesAsync("b");

        var read = await Task.WhenAll(tables.Select(table => table.ReadAllAsync()));
        Assert.Equal([0, 1, 1, 1], read.Select(data => data.Members.Count));
        hosts.ForEach(host => host.Dispose());
    }

    [Fact]
    public async Task Gateways_are_the_active_silos_with_a_proxy_port()
    {
        using var host = node.Silo("gateways");
        var closed = Entry(2);
        closed.ProxyPort = 0;
        await InsertAsync(host.Get<IMembershipTable>(), Entry(1), closed, Entry(3, SiloStatus.Joining));
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(node.Client);
        builder.UseOrleansClient(client => client.UseKvorumClustering()
            .Configure<ClusterOptions>(options => (options.ServiceId, options.ClusterId) = ("gateways", "c")));
        using var client = builder.Build();

        var gateways = await client.Get<IGatewayListProvider>().GetGatewaysAsync(CancellationToken.None);

        Assert.Equal([SiloAddress.New(IPAddress.Loopback, 30001, 1).ToGatewayUri()], gateways);
    }

    private static MembershipEntry Entry(int number, SiloStatus status = SiloStatus.Active) => new()
    {
        SiloAddress = SiloAddress.New(IPAddress.Loopback, 11110 + number, number),
        Status = status,
        ProxyPort = 30000 + number,
        StartTime = Noon,
        IAmAliveTime = Noon,
    };

    private static async Task InsertAsync(IMembershipTable table, params MembershipEntry[] entries)
    {
        foreach (var entry in entries)
        {
            Assert.True(await table.InsertRowAsync(entry, (await table.ReadAllAsync()).Version.Next()));
        }
    }
}
