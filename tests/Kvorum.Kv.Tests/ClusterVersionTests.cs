using Kvorum.Raft;

namespace Kvorum.Kv.Tests;

/// <summary>The cluster version in the log, the state hash and snapshots.</summary>
public class ClusterVersionTests
{
    /// <summary>State format 5 after one entry, which raised the version.</summary>
    private const string Format5 = "4B5642530500" + "0100000000000000" + "0100000000000000" + "0000000000000000"
        + "7F6EFB1AED9956F0" + "0200" + "000000000000000000" + "0000000000" + "0000000000" + "0000000000";

    [Fact]
    public void The_version_only_rises_and_uses_no_revision()
    {
        using var machine = new TestMachine();
        Assert.Equal(new CommandResult(CommandStatus.Ok, 1), machine.Apply(EntryKind.Command, [1, 13, 0, 2, 0]));
        machine.Apply(new SetClusterVersion(1));
        Assert.Equal(2, machine.Machine.ClusterVersion);
        Assert.False(CommandCodec.TryDecode(new byte[] { 1, 13, 0, 99, 0 }, out _));
    }

    [Fact]
    public void State_format_5_is_written_only_from_version_2_and_restores_it()
    {
        using TestMachine old = new(), raised = new();
        old.Apply(new SetClusterVersion(1));
        raised.Apply(new SetClusterVersion(2));
        Assert.StartsWith("4B5642530400", Convert.ToHexString(old.Snapshot()));
        Assert.Equal(Format5, Convert.ToHexString(raised.Snapshot()));
        Assert.NotEqual(old.Machine.StateHash, raised.Machine.StateHash);

        var bytes = Convert.FromHexString(Format5);
        old.Machine.Restore(TestMachine.Source(bytes));
        Assert.Equal((2, raised.Machine.StateHash), (old.Machine.ClusterVersion, old.Machine.StateHash));

        bytes[SnapshotFormat.HeaderBytes] = 99;
        var error = Assert.Throws<EngineCorruptException>(() => old.Machine.Restore(TestMachine.Source(bytes)));
        Assert.Contains("needs cluster version 99", error.Message);
    }
}
