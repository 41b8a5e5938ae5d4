using Kvorum.Client;
using Kvorum.Server.Hosting;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.SystemTests.Settings;

/// <summary>The limits of --auto-join. The Helm chart's tests cover its ordinary use.</summary>
[Trait("Campaign", "sample")]
public sealed class AutoJoinTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly int _firstPort = FreePorts.Block(6);

    [Theory]
    [InlineData("--auto-join=true", "--join-password-file", "wrong", "Joining needs root: set --join-user")]
    [InlineData("--auto-join=true", "--root-password-file", "wrong", "Joining needs root: --root-password-file")]
    [InlineData("--auto-join=false", "--join-password-file", "secret", "Not served|404")]
    public async Task A_peer_port_admits_only_root_and_only_with_the_flag(
        string flag, string login, string password, string reason)
    {
        await File.WriteAllTextAsync(_directory.At("second"), password);
        await File.WriteAllTextAsync(_directory.At("password"), "secret\n");
        using var first = Start(0, [0], flag, $"--root-password-file={_directory.At("password")}", "--bcrypt-cost=4");
        using var client = Connect(0);
        await Wait.UntilAsync("authentication", Wait.Usual, async () => (await client.Auth.GetStatusAsync()).IsEnabled);

        using var second = Start(1, [0, 1], "--auto-join", $"{login}={_directory.At("second")}");

        Assert.Equal(1, await second.WaitForExitAsync(Wait.Usual));
        Assert.Matches($"--auto-join: .* refused node n1: .*({reason})", second.Errors);
    }

    [Fact]
    public async Task The_data_of_another_cluster_is_not_obsolete()
    {
        using (Start(1, [1, 2]))
        using (Start(2, [1, 2]))
        {
            using var former = Connect(1);
            await former.PutAsync("colour", "red");
        }

        using var other = Start(0, [0], "--auto-join");
        await AssertNotObsoleteAsync();
    }

    [Fact]
    public async Task The_data_of_a_member_is_not_obsolete_in_a_cluster_that_was_founded_again()
    {
        using (Start(0, [0], "--auto-join"))
        {
            using var founder = Connect(0);
            await founder.PutAsync("colour", "red");
            using var member = Start(1, [0, 1], "--auto-join");
            using var client = Connect(1);
            Assert.NotNull(await client.GetAsync("colour"));
        }

        Directory.Delete(_directory.At("n0"), recursive: true);
        using var again = Start(0, [0], "--auto-join");
        using var writer = Connect(0);
        await writer.PutAsync("colour", "blue"); // Until its first write, it would pause for the former member.
        await AssertNotObsoleteAsync();
    }

    [Fact]
    public async Task An_interrupted_deletion_is_finished_and_spares_other_files_and_links()
    {
        using var client = Connect(0);
        using (Start(0, [0], "--auto-join"))
        {
            await client.PutAsync("colour", "red");
        }

        await File.WriteAllTextAsync(_directory.At("n0/audit.log"), "");
        Directory.Move(_directory.At("n0/wal"), _directory.At("other-disk"));
        Directory.CreateSymbolicLink(_directory.At("n0/wal"), _directory.At("other-disk"));
        Directory.CreateDirectory(_directory.At("other-disk/backups"));
        Directory.CreateDirectory(_directory.At("n0/obsolete.tmp"));
        File.Move(_directory.At("n0/identity"), _directory.At("n0/obsolete.tmp/identity"));
        using var again = Start(0, [0], "--auto-join");
        using var fresh = Connect(0);

        Assert.Null(await fresh.GetAsync("colour"));
        Assert.False(Directory.Exists(_directory.At("n0/obsolete.tmp")));
        Assert.True(File.Exists(_directory.At("n0/audit.log")));
        Assert.NotNull(new DirectoryInfo(_directory.At("n0/wal")).LinkTarget);
        Assert.True(Directory.Exists(_directory.At("other-disk/backups")));
    }

    [Theory]
    [InlineData("--join=http://127.0.0.1:1")]
    [InlineData("--initial-cluster-state=existing")]
    [InlineData("--wal-dir=log")]
    public async Task Conflicting_settings_are_refused(string flag)
    {
        using var config = await KvorumProcess.RunAsync(["config", "--auto-join", flag]);
        Assert.Equal(2, config.ExitCode);
        Assert.Contains("--auto-join: cannot be combined", config.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_root_password_that_bcrypt_would_cut_is_refused()
    {
        await File.WriteAllTextAsync(_directory.At("password"), new string('x', 73));
        using var config = await KvorumProcess.RunAsync(["config", "--root-password-file", _directory.At("password")]);
        Assert.Equal(2, config.ExitCode);
        Assert.Contains("at most 72 bytes", config.Errors, StringComparison.Ordinal);
    }

    public void Dispose() => _directory.Dispose();

    private async Task AssertNotObsoleteAsync()
    {
        var options = ServerOptions.Defaults with
        {
            Name = "n1",
            DataPath = _directory.At("n1"),
            ListenPeerUrls = [new(PeerUrl(1))],
            ListenClientUrls = [new(ClientUrl(1))],
            AdvertiseClientUrls = [new(ClientUrl(1))],
            InitialCluster = [new("n0", new(PeerUrl(0))), new("n1", new(PeerUrl(1)))],
            JoinsAutomatically = true,
        };
        await using var server = await KvorumServer.StartAsync(options, NullLoggerFactory.Instance, default);

        Assert.False(await server.IsObsoleteAsync(default).WaitAsync(Wait.Usual));
    }

    private string ClientUrl(int node) => $"http://127.0.0.1:{_firstPort + node}";

    private string PeerUrl(int node) => $"http://127.0.0.1:{_firstPort + 3 + node}";

    private KvorumClient Connect(int node) =>
        new(new KvorumClientOptions { Endpoints = [new(ClientUrl(node))], Timeout = Wait.Usual });

    private KvorumProcess Start(int node, int[] members, params string[] flags) => KvorumProcess.Start(
    [
        "serve", "--exit-when-stdin-closes", $"--name=n{node}", $"--data-dir={_directory.At($"n{node}")}",
        $"--listen-client-urls={ClientUrl(node)}", $"--listen-peer-urls={PeerUrl(node)}",
        $"--initial-cluster={string.Join(',', members.Select(member => $"n{member}={PeerUrl(member)}"))}", .. flags,
    ]);
}
