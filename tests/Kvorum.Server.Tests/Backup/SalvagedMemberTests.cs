using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Storage;

namespace Kvorum.Server.Tests.Backup;

public sealed class SalvagedMemberTests
{
    /// <summary>A member that has cut its damaged log short has an intact one afterwards.</summary>
    [Fact]
    public async Task A_loss_at_an_earlier_start_is_reported()
    {
        var cancel = TestContext.Current.CancellationToken;
        await using var cluster = new TestCluster(1);
        await cluster.StartAllAsync();
        var (path, own) = (cluster.Options(1).DataPath, cluster.Servers[0].Node.Status);
        await cluster.Servers[0].Node.PutTextAsync("key", "value", cancel);
        await cluster.Servers[0].StopAsync();
        Assert.True(Save("before") is { IsEndKnown: true, Damage: [] });

        using (var directory = DataDirectory.Open(new FileDisk(), path, own.ClusterId, new NodeId(own.Node), 1, ""))
        {
            directory.GiveUpVote(newIncarnation: 2);
        }

        var result = Save("after");
        Assert.Equal((1, false), (result.KeyCount, result.IsEndKnown));
        Assert.Contains("had already lost entries", Assert.Single(result.Damage));

        SalvageResult Save(string name)
        {
            using var salvage = new Salvage(path, walPath: null);
            return salvage.Save($"{path}.{name}.db", $"{path}/..", "engine", null, MemoryEngine.Create, cancel);
        }
    }
}
