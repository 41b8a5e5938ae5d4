using Kvorum.Kv;
using Kvorum.Kv.Tests;
using Kvorum.Raft;

namespace Kvorum.RocksDb.Tests;

/// <summary>Users, roles and tokens in the engine's records.</summary>
public sealed class AuthRecordTests
{
    [Fact]
    public void Restarts_and_restores_keep_the_state_of_a_replica_in_memory()
    {
        var random = new Random(1);
        using var directory = new TestDirectory();
        using var memory = AuthCommands.Protected(MemoryEngine.Create());
        var path = Path.Combine(directory.Path, "engine");
        var hadTokens = false;
        for (var round = 0; round < 12; round++)
        {
            using var rocks = new TestMachine(engine: RocksEngine.Open(path, TestDirectory.Options));
            if (round % 4 == 0)
            {
                rocks.Machine.Restore(TestMachine.Source(memory.Snapshot()), new Term(1));
            }

            Assert.Equal(memory.Snapshot(), rocks.Snapshot());
            hadTokens |= round % 4 > 0 && rocks.Machine.Auth.TokenCount > 0;
            for (var step = 0; step < 40; step++)
            {
                var command = AuthCommands.NextAuthCommand(random);
                var expected = memory.Apply(command);
                if (round % 4 < 3) // It misses a round before each restore.
                {
                    Assert.Equal(expected, rocks.Apply(command));
                }
            }

            rocks.Machine.Publish();
        }

        Assert.True(hadTokens);
    }
}
