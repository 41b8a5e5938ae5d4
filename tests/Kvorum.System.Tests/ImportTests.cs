using System.Text;
using System.Text.Json;

namespace Kvorum.SystemTests;

/// <summary>'import' as a process, with a snapshot as a node gives it out over HTTP.</summary>
[Trait("Campaign", "sample")]
public sealed class ImportTests
{
    [Fact]
    public Task A_new_cluster_begins_with_the_snapshot_of_another() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.LeaderAsync();
        await cluster.Nodes[0].PutAsync("kept", "yes");
        using var directory = new TemporaryDirectory();
        var file = directory.At("backup.db");
        await SaveAsync(cluster.Nodes[0].ClientUrl, file);

        var port = FreePorts.Block(2);
        string[] settings =
        [
            "--name", "other", "--data-dir", directory.At("other"),
            "--listen-client-urls", $"http://127.0.0.1:{port}", "--listen-peer-urls", $"http://127.0.0.1:{port + 1}",
        ];
        using (var import = await KvorumProcess.RunAsync(["import", file, .. settings]))
        {
            Assert.True(import.ExitCode == 0, import.Errors);
            Assert.Contains("keys: 1,", import.Output, StringComparison.Ordinal);
        }

        using (var again = await KvorumProcess.RunAsync(["import", file, .. settings]))
        {
            Assert.Equal(1, again.ExitCode);
            Assert.Contains("expected a new or empty directory", again.Errors, StringComparison.Ordinal);
        }

        using var node = KvorumProcess.Start(["serve", .. settings]);
        using var get = await KvorumProcess.RunAsync(
            ["get", "kept", "--endpoints", $"http://127.0.0.1:{port}", "--timeout", "30s"]);
        Assert.Equal((0, "yes"), (get.ExitCode, get.Output));
    });

    [Fact]
    public async Task What_is_no_snapshot_ends_with_code_1_and_a_running_cluster_with_2()
    {
        using var directory = new TemporaryDirectory();
        await File.WriteAllTextAsync(directory.At("text"), "no snapshot");
        string[] import = ["import", directory.At("text"), "--data-dir", directory.At("data")];
        using var text = await KvorumProcess.RunAsync(import);
        Assert.Equal(1, text.ExitCode);
        Assert.Contains("expected a snapshot", text.Errors, StringComparison.Ordinal);
        using var joining = await KvorumProcess.RunAsync([.. import, "--join", "http://127.0.0.1:1"]);
        Assert.Equal(2, joining.ExitCode);
        Assert.False(Directory.Exists(directory.At("data")));
    }

    private static async Task SaveAsync(string clientUrl, string path)
    {
        using var http = new HttpClient();
        using var request = new StringContent("{}", Encoding.UTF8, "application/json");
        using var response = await http.PostAsync(new Uri($"{clientUrl}/v3/maintenance/snapshot"), request);
        response.EnsureSuccessStatusCode();
        await using var file = File.Create(path);
        foreach (var line in (await response.Content.ReadAsStringAsync()).Trim().Split('\n'))
        {
            using var part = JsonDocument.Parse(line);
            await file.WriteAsync(part.RootElement.GetProperty("result").GetProperty("blob").GetBytesFromBase64());
        }
    }
}
