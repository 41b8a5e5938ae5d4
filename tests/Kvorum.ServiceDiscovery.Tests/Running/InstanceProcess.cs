using System.Net;
using Kvorum.Server;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;

namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>An instance of <c>orders</c> in a process of its own, with HTTP on one port and gRPC on the next.</summary>
internal sealed class InstanceProcess(params string[] settings) : IDisposable
{
    private readonly int _port = FreePorts.Block(2);
    private KvorumProcess? _process;

    public static string Program { get; } = KvorumProcess.BuiltProgram("Kvorum.ServiceDiscovery.Tests");

    public string Url => Entries.Url(_port);

    public string GrpcUrl => Entries.Url(_port + 1);

    public KvorumProcess Process => _process ?? throw new InvalidOperationException("It was never started.");

    /// <summary>The instance's own entry point. Without <c>Cluster</c>, it embeds a node.</summary>
    public static async Task<int> RunAsync(string[] arguments)
    {
        var builder = WebApplication.CreateEmptyBuilder(new() { Args = arguments });
        var settings = builder.Configuration;
        builder.Logging.AddSimpleConsole().AddFilter("Microsoft", LogLevel.Warning).AddFilter("Grpc", LogLevel.Warning);
        builder.WebHost.UseKestrelCore();
        builder.Services.AddRouting().AddGrpc();
        builder.Services.AddGrpcHealthChecks().AddCheck("own", () => HealthCheckResult.Healthy(), ["ready"]);
        var isNodeFirst = settings.GetValue<bool>("IsNodeFirst");
        if (isNodeFirst)
        {
            AddCluster(builder);
        }

        AddRegistrations(builder);
        if (!isNodeFirst)
        {
            AddCluster(builder);
        }

        await using var app = builder.Build();
        app.Use((http, next) =>
        {
            http.Response.Headers["who"] = Entries.Url(http.Connection.LocalPort);
            return next(http);
        });
        app.MapGet("/who", (Microsoft.AspNetCore.Http.HttpContext http) => Entries.Url(http.Connection.LocalPort));
        app.MapGrpcHealthChecksService();
        _ = Task.Run(() =>
        {
            Console.In.ReadToEnd(); // No process outlives a killed test run.
            app.Lifetime.StopApplication();
        });
        try
        {
            await app.RunAsync();
            return 0;
        }
        catch (InvalidOperationException e)
        {
            await Console.Error.WriteLineAsync(e.Message);
            return 1;
        }
    }

    public InstanceProcess Start()
    {
        _process?.Dispose();
        _process = KvorumProcess.Start(
            Program, ["instance", $"Port={_port}", .. settings], new Dictionary<string, string>());
        return this;
    }

    public async Task StopAsync()
    {
        Process.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await Process.WaitForExitAsync(Wait.Usual));
        Assert.Contains("Withdrew services/orders/", Process.Output);
    }

    public void Dispose()
    {
        TestContext.Current.TestOutputHelper?.WriteLine($"{Url}\n{_process?.Output}\n{_process?.Errors}");
        _process?.Dispose();
    }

    private static void AddCluster(WebApplicationBuilder builder)
    {
        if (builder.Configuration["Cluster"] is { } endpoints)
        {
            builder.Services.AddKvorumClient(endpoints);
        }
        else
        {
            builder.AddKvorum(options => builder.Configuration.Bind("Node", options));
        }
    }

    private static void AddRegistrations(WebApplicationBuilder builder)
    {
        if (builder.Configuration.GetValue<int?>("Port") is not { } port)
        {
            builder.Services.AddKvorumRegistration("orders", options => builder.Configuration.Bind("Entry", options));
            return;
        }

        foreach (var (name, own, protocol) in
            new[] { ("orders", port, HttpProtocols.Http1), ("_grpc.orders", port + 1, HttpProtocols.Http2) })
        {
            builder.WebHost.ConfigureKestrel(
                kestrel => kestrel.Listen(IPAddress.Loopback, own, listener => listener.Protocols = protocol));
            builder.Services.AddKvorumRegistration(name, options =>
            {
                options.Urls.Add(Entries.Url(own));
                builder.Configuration.Bind("Entry", options);
            });
        }
    }
}
