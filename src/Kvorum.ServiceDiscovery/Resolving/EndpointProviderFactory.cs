using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.ServiceDiscovery;

namespace Kvorum.Client;

/// <summary>
/// Offers the listed names to Microsoft's resolver, and owns the copies of their entries. Those start with the host, or
/// with the first query if that comes earlier, as YARP's does.
/// </summary>
internal sealed class EndpointProviderFactory : IServiceEndpointProviderFactory, IHostedService, IDisposable
{
    private readonly ServiceDiscoveryOptions _options;
    private readonly Dictionary<string, RegistryCopy> _copies;
    private readonly CancellationTokenSource _stop = new();
    private int _hasStarted;

    public EndpointProviderFactory(
        Registry registry, IEnumerable<ListedNames> listed, IOptions<ServiceDiscoveryOptions> options)
    {
        _options = options.Value;
        _copies = (
            from call in listed
            from name in call.Names
            group name by (Folder: FolderOf(call.KeyPrefix, name), call.KeyPrefix) into names
            let copy = new RegistryCopy(registry, names.Key.Folder, names.Key.KeyPrefix, names.Distinct())
            from name in copy.Services.Keys
            select KeyValuePair.Create(name, copy)).ToDictionary();
    }

    public bool TryCreateProvider(
        ServiceEndpointQuery query, [NotNullWhen(true)] out IServiceEndpointProvider? provider)
    {
        var serviceName = query.ServiceName.ToLowerInvariant();
        var name = query.EndpointName is { } endpoint ? $"_{endpoint.ToLowerInvariant()}.{serviceName}" : serviceName;
        var copy = _copies.GetValueOrDefault(name) ?? _copies.GetValueOrDefault(serviceName);
        if (copy?.Find(name) is not { } service)
        {
            provider = null;
            return false;
        }

        Start();
        var schemes = _options.AllowAllSchemes && query.IncludedSchemes.Count == 0
            ? null
            : _options.ApplyAllowedSchemes(query.IncludedSchemes);
        provider = new EndpointProvider(service, copy.Attempted, name, schemes, query.ToString() ?? name);
        return true;
    }

    public Task StartAsync(CancellationToken cancellationToken)
    {
        Start();
        return Task.CompletedTask;
    }

    /// <summary>
    /// The copies stay current until disposal, because other services may still call out while they stop.
    /// </summary>
    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public void Dispose() => _stop.Cancel();

    /// <summary>
    /// All names of a prefix share one dictionary, and so one watch. If the prefix gives no valid name for a
    /// dictionary, as the empty one does, each service has its own.
    /// </summary>
    private static string FolderOf(string keyPrefix, string name) =>
        keyPrefix is [.., not '/', '/'] ? keyPrefix[..^1] : keyPrefix + name;

    private void Start()
    {
        if (Interlocked.Exchange(ref _hasStarted, 1) != 0)
        {
            return;
        }

        foreach (var copy in _copies.Values.Distinct())
        {
            // The execution context of the first query, such as a request's logging scope, must not flow.
            ThreadPool.UnsafeQueueUserWorkItem(stop => _ = copy.RunAsync(stop), _stop.Token, preferLocal: false);
        }
    }
}
