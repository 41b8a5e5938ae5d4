using System.Net;
using Kvorum.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Storage;

[assembly: Xunit.v3.Parallelization(MaxThreads = 2)]

namespace Kvorum.Orleans.Tests;

internal static class Hosts
{
    public static KvorumClientOptions OptionsFor(string endpoints) => new()
    {
        Endpoints = KvorumClientOptions.ParseEndpoints(endpoints),
        Timeout = TimeSpan.FromMinutes(1),
        PingInterval = Wait.Usual,
    };

    public static ISiloBuilder OnLoopback(ISiloBuilder silo, int port) =>
        silo.ConfigureEndpoints(IPAddress.Loopback, port, port + 1);

    /// <summary>A silo that is not started.</summary>
    public static IHost Silo(Action<ISiloBuilder> configure, Action<HostApplicationBuilder>? prepare = null)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        prepare?.Invoke(builder);
        builder.UseOrleans(silo => configure(OnLoopback(silo, FreePorts.Block(2))));
        return builder.Build();
    }

    public static T Get<T>(this IHost host)
        where T : notnull => host.Services.GetRequiredService<T>();

    public static IGrainStorage Storage(this IHost host, string name = "Default") =>
        host.Services.GetRequiredKeyedService<IGrainStorage>(name);
}

/// <summary>One node for the tests of the providers' contracts. Each test has a service id of its own.</summary>
public sealed class NodeFixture : IDisposable
{
    private readonly Cluster _cluster = Cluster.Start(1);

    public NodeFixture() => Client = new KvorumClient(Hosts.OptionsFor(Url));

    public string Url => _cluster.Nodes[0].ClientUrl;

    public KvorumClient Client { get; }

    /// <summary>A silo with all three providers, not started.</summary>
    public IHost Silo(string? serviceId = null, string clusterId = "c", Action<ISiloBuilder>? more = null) =>
        Hosts.Silo(silo =>
        {
            silo.Services.AddSingleton(Client);
            silo.UseKvorumClustering().AddKvorumGrainStorageAsDefault().UseKvorumReminderService()
                .Configure<ClusterOptions>(options =>
                    (options.ServiceId, options.ClusterId) = (serviceId ?? Guid.NewGuid().ToString("N"), clusterId));
            more?.Invoke(silo);
        });

    public void Dispose()
    {
        Client.Dispose();
        _cluster.Dispose();
    }
}

[CollectionDefinition(nameof(NodeCollection))]
public sealed class NodeCollection : ICollectionFixture<NodeFixture>;
