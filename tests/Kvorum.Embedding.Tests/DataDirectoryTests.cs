using System.Diagnostics;
using Kvorum.Embedding.Tests.Running;
using Kvorum.Node;
using Kvorum.Server;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.TestHost;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;

namespace Kvorum.Embedding.Tests;

public sealed class DataDirectoryTests
{
    [Fact]
    public async Task Test_hosts_share_no_data_and_leave_none_unless_they_name_a_directory()
    {
        using var root = new TemporaryDirectory();
        await using (var first = await StartAsync(root.Path, dataPath: null))
        await using (var second = await StartAsync(root.Path, dataPath: null, member: "node"))
        {
            await KvorumOf(first).PutTextAsync("k", "v", Until.Cancel);
            Assert.Null(await KvorumOf(second).GetTextAsync("k", Until.Cancel));
        }

        Assert.Empty(Directory.GetFileSystemEntries(root.Path));
        await using var named = await StartAsync(root.Path, "kept");
        Assert.True(Directory.Exists(root.At("kept")));
    }

    [Fact]
    public async Task A_host_that_is_never_disposed_leaves_no_temporary_directory()
    {
        const string IsChild = "KVORUM_TEST_ABANDONS_HOST";
        if (Environment.GetEnvironmentVariable(IsChild) is not null)
        {
            await StartAsync(Path.GetTempPath(), dataPath: null);
            Assert.Single(Directory.GetDirectories(Path.GetTempPath(), "kvorum-*"));
            return;
        }

        using var root = new TemporaryDirectory();
        var method = $"*.{nameof(A_host_that_is_never_disposed_leaves_no_temporary_directory)}";
        var program = KvorumProcess.BuiltProgram("Kvorum.Embedding.Tests");
        using var child = Process.Start(new ProcessStartInfo(program, ["--filter-method", method])
        {
            Environment = { [IsChild] = "1", ["TMPDIR"] = root.Path, ["TMP"] = root.Path },
            RedirectStandardOutput = true,
        }) ?? throw new InvalidOperationException("The test did not start.");
        var output = await child.StandardOutput.ReadToEndAsync(Until.Cancel);
        await child.WaitForExitAsync(Until.Cancel);

        Assert.True(child.ExitCode == 0, output);
        Assert.Empty(Directory.GetDirectories(root.Path, "kvorum-*"));
    }

    [Fact]
    public async Task Backups_with_more_data_close_only_a_new_cluster_and_only_until_their_owner_writes_again()
    {
        using var root = new TemporaryDirectory();
        var backups = Directory.CreateDirectory(root.At("backups")).FullName;
        await using (var first = await StartAsync(root.Path, "first", backups))
        {
            await BackUpAsync(first, backups);
        }

        await using (var temporary = await StartAsync(root.Path, dataPath: null, backups))
        await using (var second = await StartAsync(root.Path, "second", backups))
        {
            await HasHealthAsync(temporary, report => report.Status is HealthStatus.Healthy);
            await HasHealthAsync(second, ReportsLoss);
            await using (var third = await StartAsync(root.Path, "third", backups))
            {
                await HasHealthAsync(third, ReportsLoss);
                var kvorum = KvorumOf(third);
                await Assert.ThrowsAnyAsync<KvorumException>(() => kvorum.PutTextAsync("k", "v", Until.Cancel));
            }

            await using var first = await StartAsync(root.Path, "first", backups);
            await BackUpAsync(first, backups);
            await HasHealthAsync(second, report => report.Status is HealthStatus.Healthy);
        }

        await using var cleared = await StartAsync(root.Path, "second", backups);
        await using var uncleared = await StartAsync(root.Path, "third", backups);
        await HasHealthAsync(cleared, report => report.Status is HealthStatus.Healthy);
        await HasHealthAsync(uncleared, ReportsLoss);

        static bool ReportsLoss(HealthReport report) => report.Status is HealthStatus.Degraded
            && $"{report.Entries["kvorum"].Description}".Contains("started without data", StringComparison.Ordinal);
    }

    private static async Task BackUpAsync(WebApplication app, string backups)
    {
        await KvorumOf(app).PutTextAsync("k", "v", Until.Cancel);
        var pattern = $"*-r{KvorumOf(app).Revision}.db";
        await Until.TrueAsync("a backup", () => Directory.GetFiles(backups, pattern).Length > 0);
    }

    private static Task HasHealthAsync(WebApplication app, Func<HealthReport, bool> isExpected) => Until.TrueAsync(
        "the expected health",
        async () => isExpected(await app.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()));

    private static GatedKvorum KvorumOf(WebApplication app) => (GatedKvorum)app.Services.GetRequiredService<IKvorum>();

    private static async Task<WebApplication> StartAsync(
        string root, string? dataPath, string? backups = null, string? member = null)
    {
        var builder = WebApplication.CreateSlimBuilder(new WebApplicationOptions { ContentRootPath = root });
        builder.Logging.ClearProviders();
        builder.AddKvorum(options =>
        {
            (options.DataPath, options.WalSegmentBytes) = (dataPath, 1 << 20);
            if (member is not null)
            {
                options.Members[member] = new Uri("http://127.0.0.1:0");
            }

            if (backups is not null)
            {
                (options.BackupPath, options.BackupInterval) = (backups, TimeSpan.FromSeconds(1));
                options.BackupsKept = 999;
            }
        });
        builder.WebHost.UseTestServer();
        var app = builder.Build();
        await app.StartAsync(Until.Cancel);
        await app.Services.WaitForKvorumAsync(Until.Cancel);
        return app;
    }
}
