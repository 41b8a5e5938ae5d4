using System.Net;
using System.Net.Sockets;
using System.Text;
using Kvorum.Client;
using Kvorum.SystemTests.Released;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Input;

/// <summary>What people type and save, given to real processes.</summary>
[Collection(CommandCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class TypedCommandTests(CommandFixture kvorum) : IDisposable
{
    private const string Txn = "{\"then\":\n[{\"put\":{\"key\":\"saved\",\"value\":\"größe\"}}]}";

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_mistyped_directory_is_never_created_but_opens_with_a_warning_if_it_holds_data()
    {
        var meant = _directory.At("home/data");
        Assert.Contains($"Data directory: '{meant}' (new)", await ServeAsync("\"~/data\"\r"));
        Assert.Equal([_directory.At("home")], Directory.GetFileSystemEntries(_directory.Path));

        Directory.Move(meant, meant + "\r");
        var log = await ServeAsync(meant + "\r");
        Assert.Contains(@"r' (existing)", log);
        Assert.Contains("has a control character in its path", log);
        Assert.False(Directory.Exists(meant));
    }

    [Fact]
    public async Task Serve_refuses_the_directory_of_etcd_and_prints_an_import_command_that_works()
    {
        ReleasedData.First.Extract("memory", _directory.Path);
        var etcd = _directory.At("my etcd");
        Directory.CreateDirectory($"{etcd}/member/snap");
        File.Move(_directory.At("snapshot.db"), $"{etcd}/member/snap/db");
        var refusal = await ServeAsync(etcd);
        Assert.Contains("is a data directory of etcd", refusal);
        Assert.Single(Directory.GetFileSystemEntries(etcd));
        Assert.Contains($"keys: {ReleasedData.First.KeyCount}", await ShellAsync(refusal.Split('\n')[^1], 0));
    }

    [Theory]
    [InlineData("up --port $PORT --data-dir")]
    [InlineData("bench --data-dir")]
    [InlineData("engine convert --to memory --data-dir")]
    [InlineData("sim --seed 1 --trace")]
    [InlineData("sim --minutes 60 --out")]
    [InlineData("verify simulation --minutes 60 --out")]
    [InlineData("lab report")]
    [InlineData("snapshot save")]
    [InlineData("import")]
    [InlineData("get a --cacert")]
    public async Task Every_command_refuses_an_unclear_path(string command)
    {
        Assert.Contains(@"a stray quote, found '""out\r'", await ShellAsync($"kvorum {command} '\"out\r'", 2));
        Assert.Empty(Directory.GetFileSystemEntries(_directory.Path));
    }

    [Fact]
    public async Task An_endpoint_needs_no_scheme()
    {
        var authority = new Uri(kvorum.Endpoint).Authority;
        await ShellAsync($"kvorum put bare b --endpoints {authority}", 0);
        using var client = new KvorumClient(
            new KvorumClientOptions { Endpoints = [new Uri(authority, UriKind.RelativeOrAbsolute)] });
        Assert.Equal("b", (await client.GetAsync("bare"))?.Value.ToString());
    }

    [Theory]
    [InlineData(Txn)]
    [InlineData("// comment\n" + Txn)]
    [InlineData("\r\nput saved größe\r\n")]
    public async Task A_transaction_may_have_a_byte_order_mark(string text)
    {
        using var client = new KvorumClient(kvorum.Endpoint);
        await client.PutAsync("saved", "");
        await File.WriteAllTextAsync(_directory.At("txn"), text, text == Txn ? Encoding.UTF8 : Encoding.Unicode);
        await ShellAsync("kvorum txn < txn", 0);
        Assert.Equal("größe", (await client.GetAsync("saved"))?.Value.ToString());
    }

    [Theory]
    [InlineData("/v1/txn", Txn)]
    [InlineData("/keys/saved-list", """{"type":"PUT","value":["cat"]}""")]
    [InlineData("/v3/kv/put", """{"key":"c2F2ZWQ="}""")]
    public async Task A_json_body_is_UTF8_and_may_have_a_byte_order_mark(string path, string body)
    {
        using var http = new HttpClient();
        foreach (var saved in SavedForms.Of(body))
        {
            using var content = new ByteArrayContent(saved) { Headers = { ContentType = new("application/json") } };
            using var response = await http.PostAsync(new Uri(kvorum.Endpoint + path), content);
            var text = await response.Content.ReadAsStringAsync();

            Assert.True(saved.Contains((byte)0) ? (int)response.StatusCode == 400 : response.IsSuccessStatusCode, text);
        }
    }

    [Fact]
    public async Task A_snapshot_goes_through_pipes_and_a_failed_write_is_reported()
    {
        await ShellAsync(
            "mkfifo pipe; kvorum snapshot save pipe & kvorum import - < pipe && wait $! && test -p pipe", 0);
        await ShellAsync("umask 022; kvorum snapshot save - > saved && test $(stat -c %a saved) = 600", 0);
        await ShellAsync(
            "chmod 644 pipe; cat pipe > /dev/null & kvorum snapshot save - > pipe && test $(stat -c %a pipe) = 644", 0);
        Assert.Contains("Nothing was saved: No space", await ShellAsync("kvorum snapshot save - > /dev/full", 1));
        var closed = "exec 3<> pipe 4> pipe 3<&-; kvorum snapshot save - >&4";
        Assert.Contains("closed the pipe", await ShellAsync(closed, 1));
    }

    [Fact]
    public async Task A_save_removes_the_file_of_a_killed_save_and_keeps_that_of_a_running_one()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        using var stuck = KvorumProcess.Start(
            "snapshot", "save", _directory.At("monday"), "--timeout", "5m", "--endpoints", $"{silent.LocalEndpoint}");
        using var connection = await silent.AcceptTcpClientAsync().WaitAsync(Wait.Usual);
        stuck.Signal(KvorumProcess.SigStop);
        await ShellAsync("kvorum snapshot save tuesday", 0);
        Assert.Equal(2, Directory.GetFiles(_directory.Path).Length);
        stuck.Kill();
        await ShellAsync("kvorum snapshot save tuesday", 0);
        Assert.Equal([_directory.At("tuesday")], Directory.GetFiles(_directory.Path));
    }

    /// <summary>The log of a node up to where it serves or exits.</summary>
    private async Task<string> ServeAsync(string dataDir)
    {
        using var node = Start(
            $"KVORUM_DATA_DIR='{dataDir}' exec kvorum serve --wal-segment-bytes 64KiB --listen-client-urls "
            + "http://127.0.0.1:$PORT --listen-peer-urls http://127.0.0.1:$((PORT + 1))");
        await Wait.UntilAsync("the start", Wait.Usual, () => node.HasExited || node.Errors.Contains("serves clients"));
        node.Kill();
        await node.WaitForExitAsync(Wait.Usual);
        return node.Errors;
    }

    private async Task<string> ShellAsync(string line, int code)
    {
        using var shell = Start(line.Contains(';', StringComparison.Ordinal) ? line : $"exec {line}");
        Assert.True(await shell.WaitForExitAsync(Wait.Usual) == code, $"{shell.ExitCode}: {shell.Errors}");
        return shell.Output + shell.Errors;
    }

    private KvorumProcess Start(string line) => KvorumProcess.Start(
        "/bin/sh",
        ["-c", $"cd \"$0\" || exit; {line}", _directory.Path],
        new Dictionary<string, string>
        {
            ["PATH"] = $"{KvorumProcess.Folder}:{Environment.GetEnvironmentVariable("PATH")}",
            ["HOME"] = _directory.At("home"),
            ["PORT"] = $"{FreePorts.Block(2)}",
            ["KVORUM_ENDPOINTS"] = kvorum.Endpoint,
        });
}
