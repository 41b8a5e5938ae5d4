namespace Kvorum.Deploy.Tests;

/// <summary>A node with a limit that the runtime does not see. Ordinary files stand in for its cgroup's.</summary>
[Trait("Campaign", "sample")]
public sealed class CgroupLimitTests
{
    private const long MiB = 1 << 20;
    private const string Url = "http://127.0.0.1:2379";

    private static string Program => $"'{KvorumProcess.Binary}'";

    [Theory]
    [InlineData("memory.max")]
    [InlineData("memory.high")]
    public async Task The_defaults_follow_the_limit(string file)
    {
        using var sandbox = await StartAsync();
        await RunAsync(sandbox, $"echo {256 * MiB} > /sys/fs/cgroup/{file}");

        var settings = await RunAsync(sandbox, $"{Program} config --data-dir /run/data --output simple");

        Assert.Contains($"quota-backend-bytes, {96 * MiB},", settings, StringComparison.Ordinal);
        Assert.Contains($"engine-cache-bytes, {16 * MiB},", settings, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_configured_heap_stays_and_the_log_and_doctor_name_the_remedy()
    {
        using var sandbox = await StartAsync();
        await RunAsync(sandbox, $"echo {256 * MiB} > /sys/fs/cgroup/memory.max");
        await ServeAsync(sandbox, "DOTNET_GCHeapHardLimit=20000000");
        var log = await Wait.ForAsync("the note", Wait.Usual, async () =>
            await sandbox.RunAsync("grep 'Note memory-limit-unseen' /run/log") is (0, var line) ? line : null);

        Assert.Equal(256 * MiB, await QuotaAsync(sandbox));
        Assert.All([log, await RunAsync(sandbox, $"{Program} doctor")], text => Assert.Matches(
            @"(?s)256\.0\s+MiB.*DOTNET_GCHeapHardLimit=0xC000000", text));
    }

    [Fact]
    public async Task A_node_whose_data_outgrew_the_limit_keeps_taking_writes_and_doctor_says_so()
    {
        using var sandbox = await StartAsync();
        await ServeAsync(sandbox, "KVORUM_SNAPSHOT_LOG_BYTES=100MiB");
        await RunAsync(sandbox, "head --bytes 1M /dev/urandom > /run/value");
        await PutAsync(sandbox, keys: 150); // The snapshot alone exceeds the heap for the limit.

        await RunAsync(sandbox, $"echo {128 * MiB} > /sys/fs/cgroup/memory.high");
        await AssertWritesAsync("memory-limit-changed");

        await RunAsync(sandbox, "kill -KILL $(cat /run/pid) && flock /run/lock true");
        await ServeAsync(sandbox, "");
        await AssertWritesAsync("memory-limit-too-low");

        async Task AssertWritesAsync(string note)
        {
            await Wait.UntilAsync(note, Wait.Usual, async () =>
                await sandbox.RunAsync($"grep 'Note {note}' /run/log") is (0, _)
                && await QuotaAsync(sandbox) is > 165 * MiB and < 180 * MiB);
            await PutAsync(sandbox, keys: 40);
            var (_, report) = await sandbox.RunAsync($"{Program} doctor");
            Assert.Matches(@"(?s)128\.0\s+MiB.*writes\s+continue", report);
        }
    }

    private static async Task<Sandbox> StartAsync()
    {
        var sandbox = Sandbox.Start(new Dictionary<string, string>());
        await RunAsync(sandbox, "mount -t tmpfs none /sys/fs/cgroup");
        return sandbox;
    }

    private static async Task ServeAsync(Sandbox sandbox, string variable)
    {
        await RunAsync(
            sandbox,
            $"{variable} setsid --fork flock /run/lock sh -c 'echo $$ > /run/pid; exec \"$0\" serve --data-dir "
            + $"/run/data' {Program} &> /run/log");
        await Wait.UntilAsync(
            "readiness", Wait.Usual, async () => await sandbox.RunAsync($"curl -fs {Url}/readyz") is (0, _));
    }

    private static Task<string> PutAsync(Sandbox sandbox, int keys) => RunAsync(
        sandbox, $"curl -fsS --fail-early -X PUT --data-binary @/run/value '{Url}/v1/kv/[1-{keys}]'");

    private static async Task<long> QuotaAsync(Sandbox sandbox) => (long)double.Parse(
        await RunAsync(
            sandbox, $"curl -fsS {Url}/metrics | awk '$1 == \"etcd_server_quota_backend_bytes\" {{ print $2 }}'"),
        provider: null);

    private static async Task<string> RunAsync(Sandbox sandbox, string command)
    {
        var (code, output) = await sandbox.RunAsync(command);
        Assert.True(code == 0, $"{command}\n{output}");
        return output;
    }
}
