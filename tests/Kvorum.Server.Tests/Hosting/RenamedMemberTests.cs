using Kvorum.Server.Settings;

namespace Kvorum.Server.Tests.Hosting;

public sealed class RenamedMemberTests
{
    [Fact]
    public async Task A_member_takes_a_free_name_but_not_that_of_another()
    {
        await using var cluster = new TestCluster(2);
        await cluster.StartAllAsync();
        await cluster.GetUntilAsync(2, "/readyz", 200);
        var (first, second) = (cluster.Servers[0], cluster.Servers[1]);
        var id = first.Node.Status.Node;

        await first.StopAsync();
        await AssertRefusedAsync(1, "n2");
        first = await cluster.StartAsync(Named(1, "east"));
        await AssertListedAsync("east");
        Assert.Equal((id, "east"), (first.Node.Status.Node, first.Node.Status.Name));

        // Only the log says that "east" is taken and "n1" is free.
        await second.StopAsync();
        await AssertRefusedAsync(2, "east");
        second = await cluster.StartAsync(Named(2, "n1"));
        await AssertListedAsync("n1");
        await second.StopAsync();
        await cluster.StartAsync(Named(2, "n1"));
        await AssertListedAsync("n1");

        ServerOptions Named(int node, string name) => cluster.Options(node) with
        {
            Name = name,
            InitialCluster = [new(name, cluster.Options(node).ListenPeerUrls[0])],
        };

        async Task AssertRefusedAsync(int node, string name)
        {
            var error = await Assert.ThrowsAsync<IOException>(() => cluster.StartAsync(Named(node, name)));
            Assert.Contains($"another member is named {name}.", error.Message, StringComparison.Ordinal);
        }

        Task AssertListedAsync(string name) => Task.WhenAll(Enumerable.Range(1, 2).Select(node => cluster.GetUntilAsync(
            node, "/v1/members", members => members.Contains($"\"name\":\"{name}\"", StringComparison.Ordinal))));
    }
}
