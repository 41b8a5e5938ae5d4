using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.RocksDb.Tests;

/// <summary>The record that keeps the cluster version across restarts.</summary>
public sealed class StateRecordTests
{
    [Theory]
    [InlineData(1, "^01" + "0300000000000000" + "0100000000000000" + ".{16}$")]
    [InlineData(2, "^02" + "0300000000000000" + "0100000000000000" + "7F6EFB1AED9956F0" + "0200$")]
    public void Its_format_follows_the_cluster_version(byte version, string pattern)
    {
        using var directory = new TestDirectory();
        var path = Path.Combine(directory.Path, "engine");
        using (var engine = RocksEngine.Open(path, TestDirectory.Options))
        {
            var machine = new KvMachine(engine, new KvOptions());
            byte[] command = [1, (byte)CommandKind.SetClusterVersion, 0, version, 0];
            machine.Apply(new LogEntry(new EntryId(new Term(3), new LogIndex(1)), EntryKind.Command, command));
            machine.Publish();
        }

        using var again = RocksEngine.Open(path, TestDirectory.Options);
        var record = "";
        again.ScanRecords(RecordTable.State, (_, content) => record = Convert.ToHexString(content));
        Assert.Matches(pattern, record);
        Assert.Equal(version, new KvMachine(again, new KvOptions()).ClusterVersion);
    }
}
