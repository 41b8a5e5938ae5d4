namespace Kvorum.SystemTests.Released;

/// <summary>The jump of the revision uses nothing that the last release cannot read.</summary>
[Trait("Campaign", "sample")]
public sealed class RecoveryRollbackTests
{
    [Theory]
    [InlineData("memory")]
    [InlineData("rocksdb")]
    public async Task The_last_release_continues_a_restored_and_then_forced_cluster(string engine)
    {
        var released = await ReleasedBuild.ProgramAsync();
        await Cluster.RunAsync(2, async cluster =>
        {
            using var client = new Client.KvorumClient(
                new Client.KvorumClientOptions { Endpoints = [new(cluster.Nodes[0].ClientUrl)], Timeout = Wait.Usual });
            await cluster.LeaderAsync();
            await client.PutAsync("kept", "yes");
            await cluster.RecoverAsync(TestSupport.Recovery.Restore, await cluster.BackUpAsync());
            var restored = await PutAsync();

            await RestartAsync(cluster.Nodes, released);
            Assert.InRange(await PutAsync(), restored + 1, restored + 10);

            await RestartAsync([cluster.Nodes[0]], KvorumProcess.Binary, "--force-new-cluster");
            var forced = await PutAsync();
            Assert.True(forced > restored + 10);

            await RestartAsync([cluster.Nodes[0]], released);
            Assert.InRange(await PutAsync(), forced + 1, forced + 10);

            async Task<long> PutAsync()
            {
                Assert.Equal("yes", $"{(await client.GetAsync("kept"))?.Value}");
                return await client.PutAsync("token", "");
            }

            async Task RestartAsync(IEnumerable<ClusterNode> nodes, string program, params string[] flags)
            {
                await Task.WhenAll(cluster.Nodes.Where(node => node.IsRunning).Select(node => node.StopAsync()));
                foreach (var node in nodes)
                {
                    node.CommandLine = [program, .. node.Arguments, .. flags];
                    node.Start();
                }
            }
        }, "--engine", engine);
    }
}
