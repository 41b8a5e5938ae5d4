using Kvorum.Protocol.Grpc;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Tests.Backup;

namespace Kvorum.Server.Tests.Etcd.Snapshots;

public sealed class ScratchFileTests : IDisposable
{
    private const int Step = ScratchFile.StepBytes;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvorum-scratch-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void A_scratch_file_has_no_name_and_leaves_room_for_the_log()
    {
        using var file = new ScratchFile(_directory.FullName, reservedBytes: 1);
        file.Append("abc"u8);
        using var other = new ScratchFile(_directory.FullName, reservedBytes: long.MaxValue / 2);
        Assert.Empty(_directory.GetFileSystemInfos());
        var failure = Assert.Throws<GrpcException>(() => other.Append("x"u8));
        Assert.Equal(GrpcStatusCode.ResourceExhausted, failure.Code);
        var read = new byte[2];
        file.Read(read, 1);
        Assert.Equal("bc"u8.ToArray(), read);
        Assert.Throws<EndOfStreamException>(() => file.Read(read, 2));
    }

    [Fact]
    public void A_file_that_a_crash_left_is_overwritten_and_removed()
    {
        File.WriteAllText(Path.Combine(_directory.FullName, "etcd-snapshot.tmp"), "left over");
        using var file = new ScratchFile(_directory.FullName, reservedBytes: 1);
        file.Append("abc"u8);

        var read = new byte[file.Length];
        file.Read(read, 0);

        Assert.Equal("abc"u8.ToArray(), read);
        Assert.Empty(_directory.GetFileSystemInfos());
    }

    /// <summary>It is not truncated at the start: ext4 would then write all of it when it is closed.</summary>
    [Theory]
    [InlineData(Step - 1, 0, new long[0])]
    [InlineData(Step, 1, new long[0])]
    [InlineData((2 * Step) + 1, 2, new long[] { 2 * Step, Step })]
    public void A_large_file_is_synced_and_freed_in_steps(int bytes, int syncs, long[] lengths)
    {
        var (steps, cuts) = (new List<string>(), new List<long>());
        var disk = new HookedDisk { Before = (step, _) => steps.Add(step), BeforeSetLength = cuts.Add };
        using (var file = new ScratchFile(_directory.FullName, reservedBytes: 1, disk))
        {
            var part = new byte[1_000_000];
            while (file.Length < bytes)
            {
                file.Append(part.AsSpan(0, (int)Math.Min(part.Length, bytes - file.Length)));
            }

            Assert.Empty(cuts);
        }

        Assert.Equal(syncs, steps.Count(step => step == "sync"));
        Assert.Equal(lengths, cuts);
    }

    [Fact]
    public void A_file_that_cannot_be_cut_is_closed_all_the_same_and_only_once()
    {
        var attempts = 0;
        var disk = new HookedDisk { BeforeSetLength = _ => throw new IOException($"Attempt {++attempts} failed.") };
        using var file = new ScratchFile(_directory.FullName, reservedBytes: 1, disk);
        file.Append(new byte[Step + 1]);

        file.Dispose();
        file.Dispose();

        Assert.Equal(1, attempts);
        Assert.Throws<ObjectDisposedException>(() => file.Read(new byte[1], 0));
    }
}
