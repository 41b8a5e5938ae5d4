using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Kvorum.Client;

/// <summary>Starts a host's registrations once its server listens, and ends them before the server stops.</summary>
internal sealed class RegistrationService(
    Registry registry, IEnumerable<RegistrationSettings> names, IServiceProvider services)
    : IHostedLifecycleService, IDisposable
{
    /// <summary>
    /// The server of <c>WebApplicationFactory</c>, which reports configured addresses but opens none.
    /// </summary>
    private const string TestServer = "Microsoft.AspNetCore.TestHost.TestServer";

    private readonly CancellationTokenSource _stop = new();
    private Registration[] _registrations = [];
    private Task _running = Task.CompletedTask;
    private Task? _draining;

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken)
    {
        // Create all registrations first, so that none is listed if another one fails the start.
        _registrations = [.. names.Select(Create).OfType<Registration>()];
        var stop = _stop.Token;
        _running = Task.WhenAll(
            _registrations.Select(registration => Task.Run(() => registration.RunAsync(stop), CancellationToken.None)));
        return Task.CompletedTask;
    }

    /// <summary>The host calls this before it stops any service, including the web server.</summary>
    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        lock (_stop)
        {
            return _draining ??= DrainAsync(cancellationToken); // A host that is stopped inside Run stops twice.
        }
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public void Dispose() => _stop.Cancel();

    private async Task DrainAsync(CancellationToken timeout)
    {
        await _stop.CancelAsync().WaitAsync(timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _running.WaitAsync(timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var longest = _registrations.Select(registration => registration.DrainTime).DefaultIfEmpty().Max();
        await Task.Delay(longest, registry.Time, timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <returns>Null if nothing listens.</returns>
    private Registration? Create(RegistrationSettings settings)
    {
        var server = services.GetService<IServer>();
        string[] listeners = [.. server?.Features.Get<IServerAddressesFeature>()?.Addresses ?? []];
        if (server?.GetType().FullName == TestServer || (listeners.Length == 0 && settings.Urls.Count == 0))
        {
            registry.Logger.NoListener(settings.Name);
            return null;
        }

        var checks = services.GetService<IOptions<HealthCheckServiceOptions>>()?.Value.Registrations ?? [];
        var isChecked = checks.Any(check => check.Tags.Contains(settings.HealthTag));
        if (!isChecked && settings.HealthTag != RegistrationSettings.DefaultHealthTag)
        {
            registry.Logger.NoTaggedCheck(settings.HealthTag, settings.Name);
        }

        var entry = new LeasedEntry(registry, settings, new ServiceEntry(AdvertisedUrls.Of(settings, listeners)));
        var health = new HealthGate(
            isChecked ? services.GetService<HealthCheckService>() : null, settings.HealthTag, registry.Time);
        return new Registration(registry, settings, entry, health);
    }
}
