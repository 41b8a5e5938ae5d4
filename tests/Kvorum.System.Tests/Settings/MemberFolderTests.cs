using Kvorum.Commands.Backup;
using Kvorum.Commands.Serve;
using Kvorum.Server;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Hosting;
using Kvorum.Server.Hosting.Startup;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.SystemTests.Settings;

/// <summary>The entries by which etcd's start scripts tell that a data directory is in use.</summary>
public sealed class MemberFolderTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public MemberFolderTests() => Assert.SkipUnless(OperatingSystem.IsLinux(), "The tests use links and cp.");

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("memory")]
    [InlineData("rocksdb")]
    public async Task Copying_or_deleting_the_member_of_a_new_node_does_what_it_does_on_etcd(string engine)
    {
        Directory.CreateDirectory(At("data/lost+found"));
        await SwapAsync("red", ("engine", engine));
        Assert.Equal([At("data/lost+found"), At("data/member")], Directory.GetFileSystemEntries(At("data")).Order());
        Assert.NotEmpty(Directory.GetFiles(At("data/member/wal"), "*.wal"));
        Assert.False(Path.Exists(At("data/member/snap/db")));
        await Tool.RunAsync("cp", _directory.Path, "-r", "data/member", "saved");
        Assert.Equal("red", await SwapAsync("green", isEtcd: false));
        Assert.Equal(engine == "rocksdb", Directory.Exists(At("data/member/kvorum/engine")));

        Directory.Delete(At("data/member"), recursive: true);
        Assert.Null(await SwapAsync("blue"));

        Directory.Delete(At("data/member"), recursive: true);
        Assert.Equal(1, SalvageCommand.Run(At("saved.db"), At("saved"), walDir: null, Cancel).KeyCount);
        Directory.Move(At("saved"), At("data/member"));
        Assert.Equal("red", await SwapAsync("green"));
    }

    [Fact]
    public async Task An_existing_node_gets_a_link_and_a_copy_of_that_never_starts_empty()
    {
        await SwapAsync("red", isEtcd: false);
        Assert.False(Path.Exists(At("data/member")));

        Assert.Equal("red", await SwapAsync("green"));
        Assert.Equal(".", new FileInfo(At("data/member")).LinkTarget);
        Assert.True(Directory.Exists(At("data/member/wal")) && File.Exists(At("data/identity")));
        Assert.Equal("green", await SwapAsync("blue"));

        Directory.Move(At("data"), At("former"));
        Directory.CreateDirectory(At("data"));
        await Tool.RunAsync("cp", _directory.Path, "-a", "former/member", "data");
        await AssertRefusedAsync("only links");
        Directory.Delete(At("data/member"));
        await Tool.RunAsync("cp", _directory.Path, "-a", "former/member/.", "data/member");
        await AssertRefusedAsync("holds no node, but");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Every_command_finds_the_node_in_either_layout(bool isNew)
    {
        await SwapAsync("red", isEtcd: isNew);
        await SwapAsync("green");
        Assert.Equal(1, SalvageCommand.Run(At("saved.db"), At("data"), walDir: null, Cancel).KeyCount);
        Assert.Contains(
            "the data of a node",
            Assert.Throws<IOException>(() => EtcdImport.Run(Options(isEtcd: false), At("saved.db"))).Message);
        Assert.All(["data", "data/member"], source => Assert.Contains(
            "a data directory of Kvorum",
            Assert.Throws<InvalidDataException>(() => EtcdSnapshot.Inspect(At(source))).Message));
        using var convert = await KvorumProcess.RunAsync(
            ["engine", "convert", $"--data-dir={At("data")}", "--to=rocksdb"]);
        Assert.True(convert.ExitCode == 0, convert.Errors);
        Assert.Equal("green", await SwapAsync("blue", ("force-new-cluster", "true")));

        File.Copy(At("saved.db"), At("data/member/snap/db"));
        await AssertRefusedAsync("among a node's files");
        File.Delete(At("data/member/snap/db"));

        new FormerFiles(Options(isEtcd: true)).Delete(); // As --auto-join does.
        Assert.Null(await SwapAsync("red"));
        Assert.True(Directory.Exists(At("data/member/wal")));
    }

    [Fact]
    public async Task Neither_of_two_nodes_in_one_directory_is_chosen()
    {
        await SwapAsync("red");
        Directory.Move(At("data/member"), At("saved"));
        await SwapAsync("green", isEtcd: false);
        Directory.Move(At("saved"), At("data/member"));

        await AssertRefusedAsync("holds one node");
    }

    [Theory]
    [InlineData("data/restore.incomplete", "incomplete restore")]
    [InlineData("data/n1/identity", "holds no node, but")]
    [InlineData("data/member/snap/db", "data directory of etcd")]
    public async Task A_directory_with_other_data_is_not_taken_for_new(string file, string expected)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(At(file)) ?? "");
        await File.WriteAllTextAsync(At(file), "", Cancel);

        await AssertRefusedAsync(expected);
        Assert.False(Path.Exists(At("data/member/kvorum")));
    }

    [Theory]
    [InlineData("log")]
    [InlineData("data/member/wal")]
    public async Task A_separate_log_restarts(string log)
    {
        await SwapAsync("red", ("wal-dir", At(log)));

        Assert.Equal("red", await SwapAsync("green", ("wal-dir", At(log))));
        Assert.True(Directory.Exists(At("data/member/wal")));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_last_release_refuses_the_folder_and_opens_the_link()
    {
        var released = await ReleasedBuild.ProgramAsync();
        var port = FreePorts.Block(1);
        string[] flags =
        [
            $"--data-dir={At("data")}", $"--listen-client-urls=http://127.0.0.1:{port}",
            "--listen-peer-urls=http://127.0.0.1:0",
        ];
        await SwapAsync("red");
        using (var refused = KvorumProcess.Start(released, flags, new Dictionary<string, string>()))
        {
            Assert.Equal(1, await refused.WaitForExitAsync(Wait.Usual));
            Assert.Equal([At("data/member")], Directory.GetFileSystemEntries(At("data")));
        }

        // The way back that the changelog describes.
        await Tool.RunAsync("sh", At("data"), "-c", "mv member/kvorum/* . && rm -r member");
        Assert.Equal("red", await SwapAsync("green"));
        using var node = KvorumProcess.Start(released, flags, new Dictionary<string, string>());
        using var read = await KvorumProcess.RunAsync(
            ["get", "colour", $"--endpoints=127.0.0.1:{port}", "--timeout=25s"]);
        Assert.True(read.Output == "green", node.Errors);
    }

    private string At(string name) => _directory.At(name);

    private ServerOptions Options(bool isEtcd, params (string Name, string Value)[] more)
    {
        var flags = more.ToDictionary();
        flags["data-dir"] = At("data");
        flags["listen-client-urls"] = "http://127.0.0.1:0";
        flags["listen-peer-urls"] = "http://127.0.0.1:0";
        flags["wal-segment-bytes"] = "256KiB";
        if (isEtcd)
        {
            flags[EtcdCommandLine.AsEtcd] = "true";
        }

        return ServeSettingsReader.Read(flags, new Dictionary<string, string>(), []).ToServerOptions();
    }

    private Task<string?> SwapAsync(string colour, params (string, string)[] flags) =>
        SwapAsync(colour, isEtcd: true, flags);

    /// <summary>Starts the node, replaces its colour, and stops it.</summary>
    /// <returns>The former colour.</returns>
    private async Task<string?> SwapAsync(string colour, bool isEtcd, params (string, string)[] flags)
    {
        await using var server = await KvorumServer.StartAsync(
            Options(isEtcd, flags), NullLoggerFactory.Instance, Cancel);
        var former = await server.Node.GetTextAsync("colour", Cancel);
        await server.Node.PutTextAsync("colour", colour, Cancel);
        return former;
    }

    private async Task AssertRefusedAsync(string expected) =>
        Assert.Contains(expected, (await Assert.ThrowsAsync<IOException>(() => SwapAsync("any"))).Message);
}
