using System.Globalization;
using Aspire.Hosting.ApplicationModel;
using Kvorum.Aspire.Hosting;
using Microsoft.Extensions.DependencyInjection;

namespace Aspire.Hosting;

/// <summary>Adds Kvorum clusters to an Aspire application.</summary>
public static class KvorumBuilderExtensions
{
    private const string LocalNodesVariable = "KVORUM_LOCAL_NODES";

    private static readonly string Server = Path.Combine(AppContext.BaseDirectory, "kvorum-server", "kvorum.dll");

    /// <summary>
    /// Runs a cluster as local processes on loopback ports, with its data in <c>.kvorum/NAME</c> below the AppHost's
    /// directory. <c>WaitFor</c> waits until it serves linearizable reads.
    /// </summary>
    /// <remarks>
    /// When the application is published, no nodes are deployed. The connection string then comes from the secret
    /// parameter <c>NAME-connection-string</c>.
    /// </remarks>
    /// <param name="name">The name of the resource and of its connection string.</param>
    /// <param name="nodes">From 1 to 9. Raising it keeps the data: the new nodes join the cluster.</param>
    /// <param name="port">
    /// The first node's client port; the others follow in steps of ten. Null picks free ports, and keeps them between
    /// runs while they are free.
    /// </param>
    public static IResourceBuilder<KvorumResource> AddKvorum(
        this IDistributedApplicationBuilder builder, [ResourceName] string name, int nodes = 1, int? port = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        ClusterDirectory.Validate(nodes, port);
        var path = Path.Combine(builder.AppHostDirectory, ".kvorum", name);
        if (builder.ExecutionContext.IsPublishMode)
        {
            var published = builder.AddParameter($"{name}-connection-string", secret: true);
            return builder.AddResource(new KvorumResource(name, path, [], published.Resource));
        }

        var resource = new KvorumResource(name, path, [.. Enumerable.Range(1, nodes).Select(
            number => new KvorumNodeResource($"{name}-{number}", builder.AppHostDirectory))]);
        var cluster = builder.AddResource(resource)
            .WithInitialState(new() { ResourceType = "Kvorum", State = KnownResourceStates.Starting, Properties = [] })
            .WithIconName("Database")
            .WithHealthCheck($"{name}_check")
            .OnInitializeResource((_, start, stop) => ClusterState.FollowAsync(resource, start, stop));
        builder.Services.AddHealthChecks().AddTypeActivatedCheck<QuorumHealth>($"{name}_check", resource);

        // The service container disposes the ClusterDirectory, which releases its lock.
        builder.Services.AddKeyedSingleton(
            resource, (_, _) => new ClusterDirectory(resource.DataDirectory, nodes, port));
        builder.Eventing.Subscribe<BeforeStartEvent>((start, _) =>
        {
            AssignPorts(resource, start.Services.GetRequiredKeyedService<ClusterDirectory>(resource));
            return Task.CompletedTask;
        });
        for (var index = 0; index < nodes; index++)
        {
            AddNode(cluster, index);
        }

        return cluster;
    }

    /// <summary>Keeps the cluster's data in another directory, which is created if it is missing.</summary>
    /// <param name="path">Absolute, or relative to the AppHost's directory.</param>
    public static IResourceBuilder<KvorumResource> WithDataDirectory(
        this IResourceBuilder<KvorumResource> builder, string path)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(path);
        builder.Resource.DataDirectory = Path.GetFullPath(path, builder.ApplicationBuilder.AppHostDirectory);
        return builder;
    }

    /// <summary>
    /// Configures every node, for example with flags of <c>kvorum serve</c>:
    /// <c>WithNodes(node => node.WithArgs("--lab"))</c>.
    /// </summary>
    public static IResourceBuilder<KvorumResource> WithNodes(
        this IResourceBuilder<KvorumResource> builder, Action<IResourceBuilder<KvorumNodeResource>> configure)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(configure);
        foreach (var node in builder.Resource.Nodes)
        {
            configure(builder.ApplicationBuilder.CreateResourceBuilder(node));
        }

        return builder;
    }

    /// <remarks>
    /// The endpoints do not use Aspire's proxy, for two reasons. The proxy would accept connections even for a dead
    /// node, and members advertise their own ports rather than the proxy's.
    /// </remarks>
    private static void AddNode(IResourceBuilder<KvorumResource> cluster, int index) =>
        cluster.ApplicationBuilder.AddResource(cluster.Resource.Nodes[index])
            .WithParentRelationship(cluster.Resource)
            .WithArgs(Server, "serve")
            .WithArgs(context =>
            {
                var services = context.ExecutionContext.Services;
                foreach (var flag in services.GetRequiredKeyedService<ClusterDirectory>(cluster.Resource).Flags(index))
                {
                    context.Args.Add(flag);
                }
            })
            .WithEnvironment("KVORUM_LOG_OUTPUTS", "stdout") // The dashboard marks stderr lines as errors.
            .WithEnvironment("KVORUM_FIRST_NODE_WAIT", "0") // A wiped member gets --initial-cluster-state existing.
            .WithEnvironment(
                LocalNodesVariable,
                Environment.GetEnvironmentVariable(LocalNodesVariable)
                    ?? cluster.Resource.Nodes.Count.ToString(CultureInfo.InvariantCulture))
            .WithHttpEndpoint(name: KvorumNodeResource.ClientEndpointName, isProxied: false)
            .WithEndpoint(name: KvorumNodeResource.PeerEndpointName, scheme: "tcp", isProxied: false)
            .WithUrlForEndpoint(KvorumNodeResource.ClientEndpointName, url => url.DisplayText = "Dashboard")
            .WithUrlForEndpoint(
                KvorumNodeResource.PeerEndpointName, url => url.DisplayLocation = UrlDisplayLocation.DetailsOnly)
            .WithHttpHealthCheck("/readyz")
            .WithOtlpExporter();

    private static void AssignPorts(KvorumResource cluster, ClusterDirectory directory)
    {
        foreach (var (node, ports) in cluster.Nodes.Zip(directory.Ports))
        {
            Assign(node, KvorumNodeResource.ClientEndpointName, ports.Client);
            Assign(node, KvorumNodeResource.PeerEndpointName, ports.Peer);
        }

        static void Assign(KvorumNodeResource node, string name, int port)
        {
            var endpoint = node.Annotations.OfType<EndpointAnnotation>().Single(endpoint => endpoint.Name == name);
            endpoint.TargetHost = ClusterDirectory.Host;
            endpoint.Port = port;
            endpoint.TargetPort = port;
        }
    }
}
