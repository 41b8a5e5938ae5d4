using Kvorum.Embedding.Tests.Running;
using Kvorum.Node;
using Kvorum.Server;
using Kvorum.Server.Hosting.Embedding;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Embedding.Tests;

/// <summary>One program and what it has of its node, from before the start to after the stop.</summary>
public sealed class EmbeddedNodeTests
{
    [Fact]
    public async Task A_node_without_options_is_a_cluster_of_its_own()
    {
        var root = Directory.CreateTempSubdirectory("kvorum-embedding-");
        var builder = Host.CreateApplicationBuilder(new HostApplicationBuilderSettings
        {
            DisableDefaults = true,
            EnvironmentName = Environments.Development,
            ContentRootPath = root.FullName,
        });
        builder.AddKvorum();
        using (var host = builder.Build())
        {
            await host.StartAsync(Until.Cancel);
            var kvorum = host.Services.GetRequiredService<IKvorum>();
            Assert.True(await kvorum.PutTextAsync("colour", "red", Until.Cancel) > 0);
            Assert.True(Directory.Exists(Path.Combine(root.FullName, "kvorum-data", "node")));
            await host.StopAsync(Until.Cancel);
        }

        root.Delete(recursive: true);
    }

    [Fact]
    public async Task Calls_before_the_start_and_after_the_stop_fail_at_once_and_say_why()
    {
        await using var programs = new ProgramSet(1);
        var builder = ProgramSet.NewBuilder();
        builder.AddKvorum(options => programs.Configure(1, options));
        await using var app = builder.Build();
        var kvorum = app.Services.GetRequiredService<IKvorum>();

        var early = await Assert.ThrowsAsync<NodeNotStartedException>(
            () => kvorum.PutTextAsync("colour", "red", Until.Cancel));
        Assert.Contains("has not started yet", early.Message, StringComparison.Ordinal);
        Assert.True(early.IsSafeToRetry);
        Assert.Equal(HealthStatus.Unhealthy, await HealthAsync(app));

        await app.StartAsync(Until.Cancel);
        await kvorum.PutTextAsync("colour", "red", Until.Cancel);
        await app.StopAsync(Until.Cancel);

        await Assert.ThrowsAsync<NodeStoppedException>(() => kvorum.PutTextAsync("colour", "blue", Until.Cancel));
        await Assert.ThrowsAsync<NodeStoppedException>(() => kvorum.GetTextAsync("colour", Until.Cancel));
        await Assert.ThrowsAsync<NodeStoppedException>(
            () => kvorum.GetTextAsync("colour", Consistency.Local, Until.Cancel));
        Assert.Equal(HealthStatus.Unhealthy, await HealthAsync(app));
    }

    [Fact]
    public async Task Hosted_services_of_the_program_find_the_node_running_whatever_the_order()
    {
        await using var programs = new ProgramSet(1);
        var builder = ProgramSet.NewBuilder();
        builder.Services.AddHostedService<Greeter>(); // Before the node.
        builder.AddKvorum(options => programs.Configure(1, options));
        await using var app = builder.Build();
        await app.StartAsync(Until.Cancel);
        var kvorum = app.Services.GetRequiredService<IKvorum>();
        Assert.Equal("hello", await kvorum.GetTextAsync("greeting", Until.Cancel));

        await app.StopAsync(Until.Cancel); // Greeter writes once more in its own stop.
        Assert.True(app.Services.GetServices<IHostedService>().OfType<Greeter>().Single().HasSaidGoodbye);
    }

    [Fact]
    public async Task Two_nodes_of_one_program_are_told_apart_by_name()
    {
        await using var programs = new ProgramSet(2);
        var builder = ProgramSet.NewBuilder();
        foreach (var (name, number) in new[] { ("p1", 1), ("p2", 2) })
        {
            builder.AddKvorum(name, options =>
            {
                programs.Configure(number, options);
                options.Name = null; // Its default is the name above.
                options.DataPath = Path.Combine(programs.DataPath, name);
            });
        }

        await using var app = builder.Build();
        app.MapKvorum("/first", "p1").AllowAnonymous();
        app.MapKvorum("/second", "p2").AllowAnonymous();
        await programs.StartAsync(1, app);
        var first = app.Services.GetRequiredKeyedService<IKvorum>("p1");
        var second = app.Services.GetRequiredKeyedService<IKvorum>("p2");

        await first.PutTextAsync("colour", "red", Until.Cancel);
        Assert.Equal("red", await second.GetTextAsync("colour", Until.Cancel));
        Assert.Equal("p1", ((GatedKvorum)first).Status.Name);
        Assert.Equal("p2", ((GatedKvorum)second).Status.Name);
        Assert.Contains("\"id\":\"p2\"", (await programs.GetAsync(1, "/second/")).Body, StringComparison.Ordinal);
        Assert.Null(app.Services.GetService<IKvorum>());
    }

    [Fact]
    public void The_same_node_twice_is_refused()
    {
        var builder = ProgramSet.NewBuilder();
        builder.AddKvorum();
        Assert.Contains(
            "found two", Assert.Throws<InvalidOperationException>(() => builder.AddKvorum()).Message,
            StringComparison.Ordinal);
        builder.AddKvorum("other");
        Assert.Throws<InvalidOperationException>(() => builder.AddKvorum("other"));
    }

    [Fact]
    public async Task Options_come_from_the_programs_configuration_when_it_says_so()
    {
        await using var programs = new ProgramSet(1);
        var builder = ProgramSet.NewBuilder();
        builder.Configuration.AddInMemoryCollection(new Dictionary<string, string?>
        {
            ["Kvorum:Name"] = "configured",
            ["Kvorum:DataPath"] = Path.Combine(programs.DataPath, "configured"),
            ["Kvorum:Members:configured"] = programs.PeerUrl(1).AbsoluteUri,
            ["Kvorum:ClientUrls:0"] = "http://127.0.0.1:0",
            ["Kvorum:ElectionTimeout"] = "00:00:00.700",
            ["Kvorum:AllowedOrigins:0"] = "https://shop.example",
            ["Kvorum:EngineBytesMax"] = "1000000",
        });
        builder.AddKvorum(options => builder.Configuration.GetSection("Kvorum").Bind(options));
        await using var app = builder.Build();
        await programs.StartAsync(1, app);

        var context = app.Services.GetRequiredKeyedService<EmbeddedNode>("").Server!.Context; // It has started.
        Assert.Equal("configured", context.Options.Name);
        Assert.Equal(programs.PeerUrl(1), Assert.Single(context.Options.InitialCluster).PeerUrl);
        Assert.Equal(new Uri("http://127.0.0.1:0"), Assert.Single(context.Options.ListenClientUrls));
        Assert.Equal(TimeSpan.FromMilliseconds(700), context.Options.ElectionTimeout);
        Assert.Equal("https://shop.example", Assert.Single(context.Options.AllowedOrigins));
        Assert.Equal(1_000_000, context.Options.EngineBytesMax);
    }

    [Fact]
    public async Task A_node_that_fails_by_itself_is_unhealthy_and_its_program_goes_on()
    {
        await using var programs = new ProgramSet(1);
        var app = await programs.StartAsync(1, options => options.WalSegmentBytes = 2 << 20);
        var kvorum = programs.Kvorum(1);
        await kvorum.PutTextAsync("colour", "red", Until.Cancel);

        await Until.TrueAsync(
            "the next segment is prepared, so that only a write can fail",
            () => Directory.GetFiles(programs.DataPath, "spare", SearchOption.AllDirectories).Length > 0);
        Directory.Delete(Path.Combine(programs.DataPath, "p1"), recursive: true); // The next file cannot be made.
        await Assert.ThrowsAsync<OutcomeUnknownException>(async () =>
        {
            for (var megabytes = 0; megabytes < 32; megabytes++)
            {
                await kvorum.PutTextAsync("colour", new string('x', 1 << 20), Until.Cancel);
            }
        });
        await Until.TrueAsync("the node is unhealthy", async () => await HealthAsync(app) is HealthStatus.Unhealthy);
        await Assert.ThrowsAsync<NodeStoppedException>(() => kvorum.GetTextAsync("colour", Until.Cancel));
        Assert.Equal(404, (await programs.GetAsync(1, "/of-the-program")).Status);
    }

    private static async Task<HealthStatus> HealthAsync(WebApplication app) =>
        (await app.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(Until.Cancel)).Status;

    /// <summary>Uses the node while the program starts and while it stops.</summary>
    private sealed class Greeter(IKvorum kvorum) : IHostedService
    {
        public bool HasSaidGoodbye { get; private set; }

        public Task StartAsync(CancellationToken cancellationToken) =>
            kvorum.PutTextAsync("greeting", "hello", cancellationToken);

        public async Task StopAsync(CancellationToken cancellationToken)
        {
            await kvorum.PutTextAsync("greeting", "goodbye", cancellationToken);
            HasSaidGoodbye = true;
        }
    }
}
