using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Server.Hosting.Embedding;

/// <summary>
/// Registers a default service while the host is being built, unless the application has registered its own by then.
/// Registering it earlier would turn the application's <c>TryAdd</c> of its own client into a no-op, and so silently
/// send its writes to the wrong cluster.
/// </summary>
/// <remarks>
/// It hooks into the "HostBuilding" diagnostic event, as <c>WebApplicationFactory</c> does. Using
/// <c>ConfigureContainer</c> instead would override the application's choice of container.
/// </remarks>
internal sealed class DefaultService : IObserver<DiagnosticListener>, IObserver<KeyValuePair<string, object?>>
{
    private readonly WeakReference<IServiceCollection> _services;
    private readonly ServiceDescriptor _service;
    private IDisposable? _subscription;

    private DefaultService(IServiceCollection services, ServiceDescriptor service)
    {
        _services = new(services);
        _service = service;
    }

    public static void Add(IHostApplicationBuilder builder, ServiceDescriptor service)
    {
        var observer = new DefaultService(builder.Services, service);
        observer._subscription = DiagnosticListener.AllListeners.Subscribe(observer);
    }

    public void OnNext(DiagnosticListener value)
    {
        if (value.Name == "Microsoft.Extensions.Hosting")
        {
            _ = value.Subscribe(this); // No need to unsubscribe: the listener is disposed once its host is built.
        }
    }

    public void OnNext(KeyValuePair<string, object?> value)
    {
        if (!_services.TryGetTarget(out var own))
        {
            _subscription?.Dispose(); // The builder was abandoned.
        }
        else if (value is { Key: "HostBuilding", Value: IHostBuilder host })
        {
            host.ConfigureServices((_, services) =>
            {
                if (ReferenceEquals(services, own))
                {
                    services.TryAdd(_service);
                    _subscription?.Dispose();
                }
            });
        }
    }

    public void OnCompleted()
    {
    }

    public void OnError(Exception error)
    {
    }
}
