using Kvorum.Kv;
using Kvorum.Kv.Tests;
using Kvorum.Raft;

namespace Kvorum.RocksDb.Tests;

public sealed class MigrationRecordTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Every_step_and_a_large_value_survive_a_restart(bool restores)
    {
        using var directory = new TestDirectory();
        using var memory = new TestMachine(engine: MemoryEngine.Create());
        var path = Path.Combine(directory.Path, "engine");
        var large = new Put("large"u8.ToArray(), new byte[KvLimits.ValueBytesMax + 1]);
        foreach (var command in (Command[])[.. MigrationCommands.Story, large, new Compact(8)])
        {
            using var rocks = new TestMachine(engine: RocksEngine.Open(path, TestDirectory.Options));
            Assert.True(memory.Snapshot().AsSpan().SequenceEqual(rocks.Snapshot()), $"before {command.Kind}");
            var expected = memory.Apply(command);
            if (restores)
            {
                rocks.Machine.Restore(TestMachine.Source(memory.Snapshot()), new Term(1));
            }
            else
            {
                Assert.Equal(expected, rocks.Apply(command));
            }

            rocks.Machine.Publish();
        }
    }
}
