using System.Text;
using Kvorum.Client;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Commands;

[Collection(CommandCollection.Name)]
public sealed class LoadCommandTests(CommandFixture node) : IDisposable
{
    private readonly KvorumClient _client = new($"{node.Endpoint};Timeout=60s");

    public void Dispose() => _client.Dispose();

    [Fact]
    public async Task The_output_of_get_is_loaded_byte_for_byte_and_a_dry_run_writes_nothing()
    {
        await FillAsync("load-a/");
        using var directory = new TemporaryDirectory();
        var json = await node.RunAsync(["get", "load-a/", "--prefix", "--output=json"]);
        await File.WriteAllTextAsync(directory.At("keys.json"), json, Encoding.Unicode);
        string[] load = ["load", directory.At("keys.json"), "--strip-prefix=load-a/", "--add-prefix=load-b/"];

        Assert.StartsWith("Would load 4 keys", await node.RunAsync([.. load, "--dry-run"]));
        Assert.Empty(await ListAsync("load-b/"));

        await _client.PutAsync("load-b/é", "overwritten");
        Assert.Equal(4, (await node.JsonAsync(load)).GetProperty("keys").GetInt32());
        Assert.Equal(await ListAsync("load-a/"), await ListAsync("load-b/"));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_output_of_etcdctl_is_loaded_byte_for_byte()
    {
        await FillAsync("load-c/");
        var json = await Tool.RunAsync(
            Tool.Require("etcdctl", "Debian package etcd-client"), Repository.Root,
            "get", "load-c/", "--prefix", "-w=json", "--command-timeout=60s", $"--endpoints={node.Endpoint}");

        await node.RunAsync(["load", "-", "--add-prefix=load-d/"], json);

        Assert.Equal(await ListAsync("load-c/"), await ListAsync("load-d/load-c/"));
    }

    [Theory]
    [InlineData(3, "in base64")]
    [InlineData(2_200_000, "--max-request-bytes")]
    public async Task A_bad_last_entry_changes_nothing(int valueLength, string cause)
    {
        var json = ConsulExport(Entry("last", new string('A', valueLength)));

        var (code, _, errors) = await node.TryAsync(["load", "-", "--add-prefix=load-e/"], json);

        Assert.Equal(2, code);
        Assert.Matches($"entry 301 .*last.*{cause}", errors);
        Assert.Empty(await ListAsync("load-e/"));
    }

    [Theory]
    [InlineData(2_000_000, false)]
    [InlineData(2_200_000, true)]
    public async Task A_dry_run_warns_of_an_entry_above_the_default_request_limit(int base64Length, bool warns)
    {
        var json = ConsulExport(Entry("last", new string('A', base64Length)));

        var (code, _, errors) = await node.TryAsync(["load", "-", "--dry-run"], json);

        Assert.Equal((0, warns), (code, errors.Contains("--max-request-bytes", StringComparison.Ordinal)));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task An_entry_that_exceeds_the_heap_gets_a_message()
    {
        using var directory = new TemporaryDirectory();
        await File.WriteAllTextAsync(directory.At("keys.json"), ConsulExport(Entry("k", new string('A', 40 << 20))));
        using var load = KvorumProcess.Start(
            KvorumProcess.Binary, ["load", directory.At("keys.json"), $"--endpoints={node.Endpoint}"],
            new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = "4000000" }); // Hexadecimal: 64 MiB.

        Assert.Equal(1, await load.WaitForExitAsync(Wait.Usual));
        Assert.EndsWith("Raise its memory limit. Nothing was changed.", load.Errors);
    }

    [Fact]
    public async Task A_stopped_load_names_its_entry_and_a_repetition_completes_it()
    {
        var json = ConsulExport(Entry("300", "bGFzdA=="));
        string[] load = ["load", "-", "--add-prefix=load-f/"];
        await _client.Quotas.SetPrefixAsync("load-f/", new PrefixLimits { Keys = 150 });
        var (code, _, errors) = await node.TryAsync(load, json);
        await _client.Quotas.RemovePrefixAsync("load-f/");

        Assert.Equal(1, code);
        Assert.Contains("Stopped after 150 of 301 keys, at entry 151 (line 151, key load-f/151)", errors);
        Assert.Contains("not atomic", errors);

        await node.RunAsync(load, json);
        Assert.Equal(300, (await ListAsync("load-f/")).Count);
        Assert.Equal("last", (await _client.GetAsync("load-f/300"))?.Text);
    }

    private static string Entry(string key, string value) => $$"""{"key":"{{key}}","flags":0,"value":"{{value}}"}""";

    /// <summary>Returns more entries than fit in two transactions, and then the given one.</summary>
    private static string ConsulExport(string last) =>
        $"[{string.Join(",\n", Enumerable.Range(1, 300).Select(key => Entry($"{key}", "")).Append(last))}]";

    private async Task FillAsync(string prefix)
    {
        byte[] everyByte = [.. Enumerable.Range(0, 256).Select(value => (byte)value)];
        await _client.PutAsync(prefix, "");
        await _client.PutAsync($"{prefix}é", "\uFEFF\0\r\n\"\\\U0001F375 ");
        await _client.PutAsync($"{prefix}large", new string('x', 300_000));
        await _client.PutAsync((byte[])[.. Encoding.UTF8.GetBytes(prefix), .. everyByte], everyByte);
    }

    private async Task<List<(Bytes Key, Bytes Value)>> ListAsync(string prefix) =>
        await _client.ScanAsync(KeyRange.Prefix(prefix))
            .Select(item => ((Bytes)item.Key.Memory[prefix.Length..], item.Value)).ToListAsync();
}
