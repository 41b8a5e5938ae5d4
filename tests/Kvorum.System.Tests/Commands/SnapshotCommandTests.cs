using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Commands;

/// <summary>A backup from a running cluster, and a new cluster that begins with it.</summary>
[Collection(CommandCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class SnapshotCommandTests(CommandFixture kvorum) : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    private string FilePath => _directory.At("backup.db");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_new_cluster_goes_on_from_the_revision_that_was_saved()
    {
        await kvorum.RunAsync(["put", "kept", "yes"]);
        var saved = await kvorum.JsonAsync(["snapshot", "save", FilePath]);
        var revision = saved.GetProperty("revision").GetInt64();
        Assert.Equal(new FileInfo(FilePath).Length, saved.GetProperty("bytes").GetInt64());
        Assert.Equal([FilePath], Directory.GetFiles(_directory.Path));

        var found = await InspectAsync(FilePath);
        Assert.Equal(revision, found.GetProperty("revision").GetInt64());
        Assert.True(found.GetProperty("keys").GetInt64() > 0);
        Assert.Equal("n1", found.GetProperty("members")[0].GetProperty("name").GetString());

        var restored = await RestoreAsync("same", ["--bump-revision", "0"]);
        Assert.Equal(revision, restored.Revision);
        Assert.Equal("yes", await restored.RunAsync("get", "kept"));
        var next = CommandFixture.Parse(await restored.RunAsync("put", "next", "x", "--output", "json"));
        Assert.Equal(revision + 1, next.GetProperty("revision").GetInt64());
        restored.Node.Dispose();
    }

    /// <summary>Clients of the old cluster have seen revisions that were made after the snapshot.</summary>
    [Fact]
    public async Task Revisions_go_on_above_all_that_clients_have_seen()
    {
        await kvorum.RunAsync(["put", "bumped", "yes"]);
        await kvorum.RunAsync(["snapshot", "save", FilePath]);
        var seen = (await kvorum.JsonAsync(["put", "bumped", "later"])).GetProperty("revision").GetInt64();
        var restored = await RestoreAsync("higher", []);
        var next = CommandFixture.Parse(await restored.RunAsync("put", "next", "x", "--output", "json"));
        var first = next.GetProperty("revision").GetInt64() - 1;
        Assert.InRange(first, seen + 1, 1L << 53);
        var item = CommandFixture.Parse(await restored.RunAsync("get", "bumped", "--output", "json"));
        Assert.Equal("yes", item.GetProperty("value").GetString());

        // Whoever watches on from what it has seen must not miss that the key is as it was.
        using var watch = await KvorumProcess.RunAsync(
            ["watch", "bumped", "--from", $"{seen + 1}", "--endpoints", restored.Endpoint]);
        Assert.Equal(1, watch.ExitCode);
        Assert.Contains($"the oldest is {first}", watch.Errors, StringComparison.Ordinal);
        restored.Node.Dispose();
    }

    [Fact]
    public async Task A_damaged_file_is_refused_with_the_place_of_the_damage()
    {
        for (var i = 0; i < 4; i++)
        {
            await kvorum.RunAsync(["put", $"large/{i}", new string('x', 20_000)]);
        }

        await kvorum.RunAsync(["snapshot", "save", FilePath]);
        var file = await File.ReadAllBytesAsync(FilePath);
        await RefuseAsync(file[..50_000], "truncated: expected at least", "found its end at offset 50000");
        await RefuseAsync(file[..^10], "truncated: expected 32 bytes of hash");
        file[50_000] ^= 1;
        await RefuseAsync(file, "damaged between offset 49152 and 53248: expected SHA-256");
    }

    [Fact]
    public async Task What_cannot_be_saved_leaves_nothing_behind()
    {
        var (code, _, errors) = await kvorum.TryAsync(["snapshot", "save", _directory.At("none/backup.db")]);
        Assert.Equal(1, code);
        Assert.Contains("Nothing was saved", errors, StringComparison.Ordinal);

        var nobody = $"http://127.0.0.1:{FreePorts.Block(1)}";
        using var save = await KvorumProcess.RunAsync(["snapshot", "save", FilePath, "--endpoints", nobody]);
        Assert.Equal(4, save.ExitCode);
        Assert.Empty(Directory.GetFileSystemEntries(_directory.Path));
    }

    /// <summary>A node that takes the request and never answers; Ctrl-C comes in between.</summary>
    [Fact]
    public async Task An_interrupted_save_leaves_the_older_file_as_it_was()
    {
        await File.WriteAllTextAsync(FilePath, "older");
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        using var save = KvorumProcess.Start(
            "snapshot", "save", FilePath, "--endpoints", $"http://{silent.LocalEndpoint}");
        using var connection = await silent.AcceptTcpClientAsync();
        Assert.Equal(2, Directory.GetFiles(_directory.Path).Length);
        save.Signal(KvorumProcess.CtrlC);
        Assert.Equal(1, await save.WaitForExitAsync(Wait.Usual));
        Assert.Contains("Interrupted: nothing was saved", save.Errors, StringComparison.Ordinal);
        Assert.Equal([FilePath], Directory.GetFiles(_directory.Path));
        Assert.Equal("older", await File.ReadAllTextAsync(FilePath));
    }

    private async Task RefuseAsync(byte[] file, params string[] expected)
    {
        var path = _directory.At("damaged.db");
        await File.WriteAllBytesAsync(path, file);
        string[][] commands = [["inspect", path], ["restore", path, "--data-dir", _directory.At("refused")]];
        foreach (var command in commands)
        {
            using var process = await KvorumProcess.RunAsync(["snapshot", .. command]);
            Assert.Equal(1, process.ExitCode);
            Assert.All(expected, text => Assert.Contains(text, process.Errors, StringComparison.Ordinal));
        }

        Assert.False(Directory.Exists(_directory.At("refused")));
    }

    private static async Task<JsonElement> InspectAsync(string path)
    {
        using var process = await KvorumProcess.RunAsync(["snapshot", "inspect", path, "--output", "json"]);
        Assert.True(process.ExitCode == 0, process.Errors);
        return CommandFixture.Parse(process.Output);
    }

    private async Task<Restored> RestoreAsync(string name, string[] how)
    {
        var port = FreePorts.Block(2);
        string[] settings =
        [
            "--name", name, "--data-dir", _directory.At(name),
            "--listen-client-urls", $"http://127.0.0.1:{port}", "--listen-peer-urls", $"http://127.0.0.1:{port + 1}",
        ];
        using var restore = await KvorumProcess.RunAsync(
            ["snapshot", "restore", FilePath, .. how, .. settings, "--output", "json"]);
        Assert.True(restore.ExitCode == 0, restore.Errors);
        return new Restored(
            KvorumProcess.Start(["serve", "--exit-when-stdin-closes", .. settings]), $"http://127.0.0.1:{port}",
            CommandFixture.Parse(restore.Output).GetProperty("revision").GetInt64());
    }

    private sealed record Restored(KvorumProcess Node, string Endpoint, long Revision)
    {
        public async Task<string> RunAsync(params string[] arguments)
        {
            using var process = await KvorumProcess.RunAsync(
                [.. arguments, "--endpoints", Endpoint, "--timeout", "30s"]);
            Assert.True(process.ExitCode == 0, $"{process.Errors}\n{Node.Errors}");
            return process.Output;
        }
    }
}
