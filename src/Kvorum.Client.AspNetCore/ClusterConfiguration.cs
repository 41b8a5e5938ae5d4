using System.Diagnostics;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Client;

/// <summary>The client, startup and change notification of a configuration provider that follows a cluster.</summary>
internal abstract class ClusterConfiguration : ConfigurationProvider, IDisposable
{
    /// <summary>The pause between attempts to reach a cluster that is unavailable.</summary>
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    private readonly KvorumClientOptions _options;
    private readonly CancellationTokenSource _stop = new();

    /// <summary>Null after a required load has failed, until the next load.</summary>
    private KvorumClient? _client;

    private Task? _following;
    private bool _hasLoaded;

    protected ClusterConfiguration(KvorumClientOptions options, string source, bool isOptional)
    {
        _options = options.Loggers is NullLoggerFactory ? options with { Loggers = new StartupLog() } : options;
        Source = source;
        _client = new KvorumClient(_options);
        IsOptional = isOptional;
        Logger = _options.Loggers.CreateLogger("Kvorum.Client");
    }

    /// <summary>The key, or the prefix with its slash.</summary>
    protected string Source { get; }

    protected KvorumClient Client => _client ??= new KvorumClient(_options);

    protected bool IsOptional { get; }

    protected ILogger Logger { get; }

    protected CancellationToken Stop => _stop.Token;

    protected string Endpoints => string.Join(", ", _options.Endpoints);

    /// <summary>
    /// Loads the settings. The configuration API is synchronous, so this blocks for up to the client's timeout.
    /// </summary>
    public override void Load() => Task.Run(LoadAsync).GetAwaiter().GetResult();

    /// <summary>
    /// Sends log output to the application's logger factory from here on, unless the client options specify a different
    /// logger factory.
    /// </summary>
    public void Offer(ILoggerFactory loggers) => (_options.Loggers as StartupLog)?.ForwardTo(loggers);

    /// <summary>Disposes the client, which also ends the watch of the settings.</summary>
    public void Dispose()
    {
        _stop.Cancel();
        _client?.Dispose();
    }

    public override string ToString() => $"Kvorum '{Source}' at {Endpoints}";

    /// <summary>Reads and applies the current settings, at startup or because the application called Reload.</summary>
    /// <param name="isRequired">Whether startup must fail without them.</param>
    /// <returns>Whether any setting has changed.</returns>
    protected abstract Task<bool> ReadAsync(bool isRequired);

    /// <summary>Applies changes until <see cref="Stop"/> fires. The first read may have failed.</summary>
    protected abstract Task FollowAsync();

    protected abstract void LogUnavailable(string problem);

    protected abstract void LogCallbackFailure(Exception failure);

    protected abstract void LogEnd(Exception failure);

    /// <summary>Repeats an operation until it does not fail with a <see cref="KvorumClientException"/>.</summary>
    protected async Task<T> RetryAsync<T>(Func<Task<T>> operation)
    {
        BackgroundCalls.Begin();
        for (string? refusal = null; ;)
        {
            try
            {
                return await operation().ConfigureAwait(false);
            }
            catch (KvorumClientException e)
            {
                if (e is KvorumRefusedException && e.Message != refusal)
                {
                    refusal = e.Message;

                    // Log when the cluster refuses the request with a new error message. Unlike an outage, a refusal
                    // will not go away without intervention.
                    LogUnavailable(refusal);
                }

                await Task.Delay(RetryPause, _options.Time, Stop).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Replaces all settings atomically, so that a reader never sees half of a change.</summary>
    /// <returns>Whether any setting has changed.</returns>
    protected bool Replace(IDictionary<string, string?> data)
    {
        // Lookups ignore case, but a name's spelling reaches the application, as in the keys of a bound dictionary.
        if (Data.Keys.ToHashSet(StringComparer.Ordinal).SetEquals(data.Keys)
            && data.All(setting => Data[setting.Key] == setting.Value))
        {
            return false;
        }

        Data = data;
        return true;
    }

    /// <summary>Runs the change callbacks on the thread pool, so that they cannot delay later changes.</summary>
    protected void AnnounceLater() => _ = Task.Run(Announce);

    private async Task LoadAsync()
    {
        var isRequired = !IsOptional && !_hasLoaded;
        try
        {
            var hasChanged = await ReadAsync(isRequired).ConfigureAwait(false);
            _hasLoaded = true;
            if (hasChanged)
            {
                Announce();
            }
        }
        catch (KvorumClientException e) when (!isRequired)
        {
            LogUnavailable(e.Message); // The current settings stay in effect.
        }
        catch (KvorumRefusedException e)
        {
            throw new InvalidOperationException($"Settings '{Source}': {e.Message}", e);
        }
        catch (KvorumClientException e)
        {
            throw new InvalidOperationException(
                $"Settings '{Source}': the cluster is unavailable. Pass optional: true to start without them and "
                + $"load them later. {e.Message} If the cluster is healthy, raise the client's Timeout: under a small "
                + "CPU limit, a new process can spend all of it preparing its first call.",
                e);
        }
        finally
        {
            if (isRequired && !_hasLoaded)
            {
                // The builder drops a provider that fails to load, without disposing it.
                _client?.Dispose();
                _client = null;
            }
        }

        _following ??= FollowUntilDisposedAsync();
    }

    private async Task FollowUntilDisposedAsync()
    {
        // Detach from the current trace, because the watch runs for much longer than the operation that loaded the
        // settings.
        Activity.Current = null;
        try
        {
            await FollowAsync().ConfigureAwait(false);
        }
        catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
        {
            // The application is shutting down, or has replaced its configuration.
        }
        catch (Exception e)
        {
            LogEnd(e);
        }
    }

    private void Announce()
    {
        try
        {
            OnReload();
        }
        catch (Exception e)
        {
            LogCallbackFailure(e); // A failing application callback must not stop later changes.
        }
    }
}
