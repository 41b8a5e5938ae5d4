using Kvorum.Raft;

namespace Kvorum.Storage.Tests;

/// <summary>A snapshot of an engine's files is sent, but neither side stores it under a snapshot's name.</summary>
public sealed class FileSnapshotTests
{
    private static readonly Membership _membership = new([new NodeId(1), new NodeId(2)], []);
    private static readonly byte[] _body = new Random(1).GetItems("abc"u8, 100_000);

    private readonly CrashDisk _disk = new();
    private readonly SnapshotStore _sender;
    private readonly SnapshotDescriptor _files;

    public FileSnapshotTests()
    {
        _sender = Open(_disk);
        using var writer = _sender.CreateForFiles(Logs.Id(3, 100), _membership);
        writer.Write(_body);
        _files = writer.Publish();
    }

    [Fact]
    public void A_restart_of_the_sender_finds_only_a_snapshot_without_a_body()
    {
        Assert.Equal(_files, _sender.Newest);
        var restarted = Open(_disk.AfterCrash(Survival.None, new Random(1)));

        Assert.DoesNotContain(_disk.List("/snap"), name => name.EndsWith(".tmp", StringComparison.Ordinal));
        Assert.NotNull(restarted.Newest);
        Assert.Equal(_files.LastIncluded, restarted.Newest.LastIncluded);
        using (var body = restarted.OpenBody(restarted.Newest))
        {
            Assert.Equal(0, body.Read(new byte[1]));
        }

        _sender.SetAside(_files);
        Assert.Equal(restarted.Newest, _sender.Newest);
        Assert.Equal(restarted.Newest, Open(_disk).Newest);
    }

    [Theory]
    [InlineData(100UL, true, false)]
    [InlineData(101UL, true, true)]
    [InlineData(101UL, false, false)]
    public void Files_outlast_a_later_snapshot_only_while_they_are_in_use(ulong index, bool isInUse, bool areKept)
    {
        using (var writer = _sender.Create(Logs.Id(3, index), _membership))
        {
            Assert.Equal(writer.Publish(), _sender.Newest);
        }

        _sender.DeleteOld(isInUse ? _files : null);

        Assert.Equal((areKept, areKept ? 10 : 0), (_sender.HoldsFiles(_files), _sender.ReadRaw(_files, 0, 10).Length));
    }

    [Fact]
    public void A_receiver_recognizes_files_across_a_restart_and_never_publishes_them()
    {
        var (raw, disk) = (_sender.ReadRaw(_files, 0, int.MaxValue), new CrashDisk());
        var receiver = Open(disk);
        receiver.Receive(_files, 0, raw.AsSpan(0, 21));
        Assert.False(receiver.IsReceivingFiles(_files));

        disk.RestartProcess();
        receiver = Open(disk);
        Assert.Equal(_files.Length, receiver.Receive(_files, 0, raw));
        Assert.True(receiver.IsReceivingFiles(_files));
        using (var body = receiver.OpenReceived(_files))
        {
            var read = new byte[_body.Length + 1];
            Assert.Equal(_body, read[..body.Read(read)]);
        }

        Assert.False(receiver.TryPublishReceived(_files));
        Assert.Empty(disk.Paths);
    }

    private static SnapshotStore Open(CrashDisk disk) => new(disk, "/snap", Logs.Group);
}
