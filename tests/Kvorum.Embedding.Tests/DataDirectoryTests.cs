using Kvorum.Embedding.Tests.Running;
using Kvorum.Node;
using Kvorum.Server;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.TestHost;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Kvorum.Embedding.Tests;

public sealed class DataDirectoryTests
{
    [Fact]
    public async Task Test_hosts_share_no_data_and_leave_none_unless_they_name_a_directory()
    {
        using var root = new TemporaryDirectory();
        await using (var first = await StartAsync(root.Path, dataPath: null))
        await using (var second = await StartAsync(root.Path, dataPath: null))
        {
            await KvorumOf(first).PutTextAsync("k", "v", Until.Cancel);
            Assert.Null(await KvorumOf(second).GetTextAsync("k", Until.Cancel));
        }

        Assert.Empty(Directory.GetFileSystemEntries(root.Path));
        await using var named = await StartAsync(root.Path, "kept");
        Assert.True(Directory.Exists(root.At("kept")));
    }

    private static IKvorum KvorumOf(WebApplication app) => app.Services.GetRequiredService<IKvorum>();

    private static async Task<WebApplication> StartAsync(string root, string? dataPath)
    {
        var builder = WebApplication.CreateSlimBuilder(new WebApplicationOptions { ContentRootPath = root });
        builder.Logging.ClearProviders();
        builder.AddKvorum(options => (options.DataPath, options.WalSegmentBytes) = (dataPath, 1 << 20));
        builder.WebHost.UseTestServer();
        var app = builder.Build();
        await app.StartAsync(Until.Cancel);
        await app.Services.WaitForKvorumAsync(Until.Cancel);
        return app;
    }
}
