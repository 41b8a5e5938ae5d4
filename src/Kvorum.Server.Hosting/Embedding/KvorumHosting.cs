using Kvorum.Client;
using Kvorum.Node;
using Kvorum.Server.Hosting.Embedding;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Kvorum.Server;

/// <summary>Embeds a Kvorum node in an application (docs/guide/embedding.md).</summary>
public static class KvorumHosting
{
    /// <summary>The default route prefix of <see cref="MapKvorum"/>.</summary>
    public const string DefaultPrefix = "/kvorum";

    /// <summary>
    /// The gRPC routes that are mapped at the application's root, because etcd clients support no path prefix. etcd's
    /// package names cannot clash with the application's services. The standard gRPC health and reflection services
    /// could, so they are served only at <see cref="KvorumOptions.ClientUrls"/>.
    /// </summary>
    private static readonly string[] GrpcPaths =
        ["/etcdserverpb.{service}/{method}", "/v3lockpb.{service}/{method}", "/v3electionpb.{service}/{method}"];

    /// <summary>
    /// Adds an embedded node, and registers <see cref="IKvorum"/>, the health check "kvorum", and a
    /// <see cref="KvorumClient"/> that reaches the node in memory, unless the application registers its own. The node
    /// starts before the application's hosted services and web server, and stops after them, transferring leadership
    /// first. It uses the application's clock and loggers, reads no configuration and never exits the process.
    /// </summary>
    /// <param name="configure">
    /// Sets the options, which are validated at startup. Without it, the node forms a single-node cluster. Outside the
    /// Development environment, a new node needs <see cref="KvorumOptions.DataPath"/>.
    /// </param>
    /// <returns>The same builder.</returns>
    /// <exception cref="InvalidOperationException">Such a node is already registered.</exception>
    public static IHostApplicationBuilder AddKvorum(
        this IHostApplicationBuilder builder, Action<KvorumOptions>? configure = null)
    {
        Add(builder, Options.DefaultName, "kvorum", configure);
        builder.Services.AddSingleton<IKvorum>(services =>
            services.GetRequiredKeyedService<EmbeddedNode>(Options.DefaultName).Kvorum);
        DefaultService.Add(builder, ServiceDescriptor.Singleton(services => NewClient(services, name: null)));
        return builder;
    }

    /// <summary>
    /// Adds one of several embedded nodes. Its <see cref="IKvorum"/> and <see cref="KvorumClient"/> are keyed
    /// services (<c>[FromKeyedServices("name")]</c>), and its health check is "kvorum-name".
    /// </summary>
    public static IHostApplicationBuilder AddKvorum(
        this IHostApplicationBuilder builder, string name, Action<KvorumOptions>? configure = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        Add(builder, name, $"kvorum-{name}", configure);
        builder.Services.AddKeyedSingleton<IKvorum>(
            name, (services, _) => services.GetRequiredKeyedService<EmbeddedNode>(name).Kvorum);
        DefaultService.Add(builder, ServiceDescriptor.KeyedSingleton(name, (services, _) => NewClient(services, name)));
        return builder;
    }

    /// <summary>
    /// The options of a client that reaches an embedded node in memory, for a configuration source or a client with
    /// another timeout. Such a client acts as root unless <see cref="KvorumClientOptions.User"/> is set. Its first call
    /// starts the node if the host has not.
    /// </summary>
    /// <param name="name">The name given to <c>AddKvorum</c>.</param>
    /// <exception cref="InvalidOperationException">No such node is registered.</exception>
    public static KvorumClientOptions GetKvorumClientOptions(this IServiceProvider services, string? name = null) =>
        NodeOf(services, name, nameof(GetKvorumClientOptions)).ClientOptions;

    /// <summary>
    /// Starts an embedded node if the host has not, and waits until a majority of its cluster is up. Call it before
    /// startup code that needs the cluster, because the other instances of the application may start much later.
    /// </summary>
    /// <param name="name">The name given to <c>AddKvorum</c>.</param>
    /// <exception cref="InvalidOperationException">No such node is registered.</exception>
    /// <exception cref="OptionsValidationException">An option is invalid.</exception>
    /// <exception cref="IOException">A port is busy, or the data directory is unusable.</exception>
    /// <exception cref="NodeStoppedException">The node failed, or was removed from its cluster.</exception>
    public static Task WaitForKvorumAsync(
        this IServiceProvider services, string? name = null, CancellationToken cancellationToken = default) =>
        NodeOf(services, name, nameof(WaitForKvorumAsync)).WaitForQuorumAsync(cancellationToken);

    /// <summary>
    /// Serves the node's HTTP routes on the application's ports, under a prefix: <c>/kvorum/v1/kv/…</c>,
    /// <c>/kvorum/v3/…</c>, <c>/kvorum/readyz</c>, <c>/kvorum/metrics</c> and the other routes of <c>kvorum serve</c>.
    /// etcd's gRPC services are mapped at the root, because its clients support no prefix. They need HTTP/2: use a port
    /// with TLS, an HTTP/2-only port, or <see cref="KvorumOptions.ClientUrls"/>.
    /// </summary>
    /// <param name="prefix">Segments of letters, digits, '-', '_', '.' and '~'; "/" for none.</param>
    /// <param name="name">
    /// The name given to <c>AddKvorum</c>. A named node serves gRPC only on its own client port.
    /// </param>
    /// <returns>
    /// A builder for conventions on these routes, such as <c>RequireAuthorization(…)</c> or <c>AllowAnonymous()</c>.
    /// Outside the Development environment, they need one of those two, a fallback policy or Kvorum's authentication.
    /// Otherwise all but the health probes respond with 403.
    /// </returns>
    /// <exception cref="ArgumentException">The prefix is not a valid path.</exception>
    /// <exception cref="InvalidOperationException">No such node is registered.</exception>
    public static IEndpointConventionBuilder MapKvorum(
        this IEndpointRouteBuilder endpoints, string prefix = DefaultPrefix, string? name = null)
    {
        var path = prefix.TrimEnd('/');
        if (!path.All(letter => char.IsAsciiLetterOrDigit(letter) || "/-_.~".Contains(letter, StringComparison.Ordinal))
            || (path.Length > 0 && path[0] != '/') || path.Contains("//", StringComparison.Ordinal))
        {
            throw new ArgumentException(
                $"Prefix: expected a path like {DefaultPrefix}, found \"{prefix}\".", nameof(prefix));
        }

        var node = NodeOf(endpoints.ServiceProvider, name, nameof(MapKvorum));
        RequestDelegate handle = endpoints.ServiceProvider.GetRequiredService<IHostEnvironment>().IsDevelopment()
            ? node.HandleAsync
            : new MappedAccess(node).HandleAsync;
        var routes = endpoints.MapGroup("");
        var start = new PathString(path);
        routes.Map($"{path}/{{**rest}}", http => PrefixedRequest.RunAsync(http, start, handle));
        foreach (var grpc in name is null ? GrpcPaths : [])
        {
            routes.Map(grpc, handle);
        }

        return routes.ExcludeFromDescription();
    }

    private static KvorumClient NewClient(IServiceProvider services, string? name) =>
        HostShutdown.Track(services, new KvorumClient(services.GetKvorumClientOptions(name)));

    private static EmbeddedNode NodeOf(IServiceProvider services, string? name, string caller) =>
        services.GetKeyedService<EmbeddedNode>(name ?? Options.DefaultName) ?? throw new InvalidOperationException(
            $"{caller}: expected a node {(name is null ? "without a name" : $"called \"{name}\"")} in this "
            + "program, found none. Call builder.AddKvorum(…) first.");

    private static void Add(
        IHostApplicationBuilder builder, string key, string check, Action<KvorumOptions>? configure)
    {
        var services = builder.Services;
        if (services.Any(service =>
            service.IsKeyedService && service.ServiceType == typeof(EmbeddedNode) && Equals(service.ServiceKey, key)))
        {
            throw new InvalidOperationException(
                $"AddKvorum: expected one node {(key.Length > 0 ? $"called \"{key}\"" : "without a name")}, found two. "
                + "Several nodes in one program need names: AddKvorum(\"name\", …).");
        }

        services.TryAddEnumerable(ServiceDescriptor.Singleton<IValidateOptions<KvorumOptions>, EmbeddedOptions>());
        services.AddOptions<KvorumOptions>(key).Configure(configure ?? (_ => { })).ValidateOnStart();
        services.AddKeyedSingleton(key, (provider, _) => new EmbeddedNode(key, provider, ToolHost.IsTest(services)));
        services.AddSingleton<IHostedService>(
            provider => new EmbeddedLifecycle(provider.GetRequiredKeyedService<EmbeddedNode>(key)));
        HostShutdown.AddTo(services);
        services.AddHealthChecks().Add(new HealthCheckRegistration(
            check,
            provider => new EmbeddedHealth(provider.GetRequiredKeyedService<EmbeddedNode>(key)),
            HealthStatus.Unhealthy,
            ["kvorum"]));
    }
}
