using System.Diagnostics;
using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Kvorum.Commands.Client;
using Kvorum.Server.Tests.Security;
using Kvorum.SystemTests.Running;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;

namespace Kvorum.SystemTests;

/// <summary>What a new user types and gets wrong, with real processes.</summary>
[Trait("Campaign", "sample")]
public sealed class FirstMinuteTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly int _port = FreePorts.Block(30);

    [Theory]
    [InlineData("--nodes 3")]
    [InlineData("--nodes 1 --secure")]
    public async Task Up_is_brief_its_hint_works_and_commands_in_its_directory_find_it(string flags)
    {
        using var up = Shell($"exec \"$KVORUM\" up --port {_port} {flags}");
        await Wait.UntilAsync("the table", Wait.Usual, () => up.HasExited || up.Output.Contains("Ctrl-C stops"));

        var lines = $"{up.Errors}\n{up.Output}".Split('\n');
        Assert.InRange(lines.Length, 8, 16);
        Assert.All(lines, line => Assert.InRange(line.Replace(KvorumProcess.Binary, "kvorum").Length, 0, 100));
        Assert.Equal(flags.Contains("--secure"), Regex.IsMatch(up.Output, @"Browsers warn unless .*ca\.crt"));
        var hint = Regex.Match(up.Output, @"Try: +((?:.*\\\n)*.*)").Groups[1];
        Assert.Equal((0, "OK"), await RunAsync($"cd / && {hint}"));
        var login = flags.Contains("--secure") ? "--user root --password-file kvorum-data/root-password" : "";
        Assert.Equal((0, "hello"), await RunAsync($"\"$KVORUM\" get greeting {login}"));
        Assert.Equal("*\n", await File.ReadAllTextAsync(_directory.At("kvorum-data/.gitignore")));
        var (code, second) = await RunAsync("\"$KVORUM\" up");
        Assert.Equal(1, code);
        Assert.Matches($@"already running at https?://127.0.0.1:{_port}\.\n.*kill {up.Pid}$", second);

        up.Kill();
        Assert.Null(RunningCluster.In(_directory.At("kvorum-data")));
    }

    [Fact]
    public async Task On_a_terminal_up_names_the_new_leader_and_a_key_restarts_the_old_one()
    {
        using var up = PseudoTerminal.Start(
            100, new Dictionary<string, string>(), "up", "--port", $"{_port}", "--data-dir", _directory.Path);
        await up.ShowsAsync("Ctrl-C stops");
        var leader = Regex.Match(up.Screen.Text, @"Leader: +(n\d), .*kill -9 (\d+)").Groups;
        using var process = Process.GetProcessById(int.Parse(leader[2].Value, CultureInfo.InvariantCulture));

        process.Kill();
        await up.ShowsAsync($"Press Enter to restart {leader[1]}.");
        Assert.Matches($@"2 of 3 nodes are running. The leader is (?!{leader[1]})n\d, pid", up.Screen.Text);
        await up.TypeAsync("\r");
        await up.ShowsAsync($"Restarted {leader[1]} as pid");
        await Wait.UntilAsync("all nodes", Wait.Usual, async () => await RunAsync("\"$KVORUM\" health") is (0, _));

        await up.TypeAsync(PseudoTerminal.CtrlC);
        Assert.Equal(0, await up.WaitForExitAsync());
    }

    [Fact]
    public async Task A_wrong_scheme_the_peer_port_and_a_missing_certificate_are_named()
    {
        using var ca = new TestCertificates();
        using var other = new TestCertificates("Other");
        var (node, stranger) = (ca.Issue("node"), other.Issue("client"));
        var (plain, secure) = ($"127.0.0.1:{_port}", $"127.0.0.1:{_port + 2}");
        var (plainPeer, securePeer) = ($"127.0.0.1:{_port + 1}", $"127.0.0.1:{_port + 3}");
        var files = $"cert-file {node.CertificatePath}|key-file {node.KeyPath}|trusted-ca-file {ca.RootPath}";
        using var server = Shell(
            $"exec \"$KVORUM\" serve --listen-client-urls http://{plain},https://{secure} --client-cert-auth "
            + $"--listen-peer-urls https://{securePeer},http://{plainPeer} --peer-client-cert-auth "
            + string.Join(' ', files.Split('|').Select(file => $"--{file} --peer-{file}")));
        var trust = $"--cacert {ca.RootPath}";
        Assert.Equal((0, "OK"), await RunAsync($"\"$KVORUM\" put a b --endpoints {plain} --timeout 60s"));

        (string Flags, string Cause)[] mistakes =
        [
            ($"127.0.0.1:{_port + 9}", "Start a cluster with 'kvorum up'"),
            ($"https://{plain}", $"does not use TLS. Connect to http://{plain}"),
            ($"http://{secure}", $"uses TLS. Connect to https://{secure}"),
            ($"http://{plainPeer}", "this is a peer port"),
            ($"https://{securePeer} {trust}", "this is a peer port"),
            ($"https://{secure} {trust}", "requires a client certificate. Pass --cert and --key"),
            ($"https://{secure} {trust} --cert {stranger.CertificatePath} --key {stranger.KeyPath}", "rejected the"),
        ];
        foreach (var (flags, cause) in mistakes)
        {
            var runs = await Task.WhenAll(
                RunAsync($"\"$KVORUM\" put a c --endpoints {flags}"),
                RunAsync($"\"$KVORUM\" status --endpoints {flags} --timeout 25s"));
            Assert.All(runs, run => Assert.True(run.Code == 4 && run.Text.Contains(cause), $"{cause}: {run}"));
        }

        var (_, refusal) = await RunAsync($"\"$KVORUM\" snapshot save a.db --endpoints https://{secure} {trust}");
        Assert.Contains("may require a client certificate (--cert", refusal, StringComparison.Ordinal);
        Assert.DoesNotMatch(@"disposed|\.\.", refusal);
    }

    [Fact]
    public async Task An_applications_port_gets_the_advice_for_embedded_nodes()
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls($"http://127.0.0.1:{_port}");
        await using var application = builder.Build();
        await application.StartAsync();

        string[] commands = ["status", "doctor", "member list", "get a --timeout 3s"];
        var runs = await Task.WhenAll(
            commands.Select(command => RunAsync($"\"$KVORUM\" {command} --endpoints 127.0.0.1:{_port}")));
        Assert.All(runs, run => Assert.Contains("application with an embedded node", run.Text));
    }

    [Fact]
    public Task The_shell_has_transactions_leases_locks_and_prefix_reads() => Cluster.RunAsync(1, async cluster =>
    {
        string[] at = ["--endpoints", (await cluster.LeaderAsync()).ClientUrl];
        using var grant = await KvorumProcess.RunAsync(["shell", .. at], "lease grant 600"u8.ToArray());
        var script = $"""
            put user/a 1 --lease {grant.Output}
            txn if mod("user/b") = "0" then put user/b 2 else get user/b
            lock one
            lock two
            unlock one
            lease revoke {grant.Output}
            get user/ --prefix
            """;

        using var shell = await KvorumProcess.RunAsync(["shell", .. at], Encoding.UTF8.GetBytes(script));

        Assert.Equal((0, ""), (shell.ExitCode, shell.Errors));
        Assert.Matches(
            @"(?s)\nSUCCESS\n.*\nLocked two .*\nUnlocked one\nOK\nKEY[^\n]*\nuser/b +2 [^\n]*$", shell.Output);
        using var leases = await KvorumProcess.RunAsync(["lease", "list", .. at]);
        Assert.Equal((0, ""), (leases.ExitCode, leases.Output)); // The end of the shell released the other lock.
    });

    [Fact]
    public async Task Help_and_version_are_commands()
    {
        Assert.Equal(await RunAsync("\"$KVORUM\" lease grant --help"), await RunAsync("\"$KVORUM\" help lease grant"));
        Assert.Equal(await RunAsync("\"$KVORUM\" --version"), await RunAsync("\"$KVORUM\" version"));
        Assert.Equal((2, "Unknown command 'pt'."), await RunAsync("\"$KVORUM\" help pt"));
    }

    public void Dispose() => _directory.Dispose();

    private KvorumProcess Shell(string line) => KvorumProcess.Start(
        "/bin/sh", ["-c", $"cd '{_directory.Path}' && {line}"],
        new Dictionary<string, string>
        {
            ["KVORUM"] = KvorumProcess.Binary,
            ["KVORUM_WAL_SEGMENT_BYTES"] = "4MiB",
            ["KVORUM_BCRYPT_COST"] = "4",
            ["PATH"] = "/nonexistent", // An installed kvorum must not run the hints.
        });

    private async Task<(int Code, string Text)> RunAsync(string line)
    {
        using var shell = Shell(line);
        return (await shell.WaitForExitAsync(Wait.Usual), shell.Output + shell.Errors);
    }
}
