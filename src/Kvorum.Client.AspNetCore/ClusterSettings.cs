using System.Diagnostics;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Client;

/// <summary>A configuration provider that loads settings from a cluster and follows their changes.</summary>
internal sealed class ClusterSettings : ConfigurationProvider, IDisposable
{
    /// <summary>The pause between attempts to reach a cluster that was unavailable at startup.</summary>
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    private readonly KvorumClientOptions _options;
    private readonly KvorumClient _client;
    private readonly string _prefix;
    private readonly bool _isOptional;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _stop = new();
    private readonly object _taking = new();
    private DistributedDictionary<string>? _settings;
    private Task? _following;
    private bool _isMissing;
    private (string Key, string Problem)[] _mistakes = [];

    public ClusterSettings(KvorumClientOptions options, string prefix, bool isOptional)
    {
        options = options.Loggers is NullLoggerFactory ? options with { Loggers = new StartupLog() } : options;
        _options = options;
        _client = new KvorumClient(options);
        _prefix = prefix;
        _isOptional = isOptional;
        _logger = options.Loggers.CreateLogger("Kvorum.Client");
    }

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
        _client.Dispose();
    }

    public override string ToString() => $"Kvorum '{_prefix}/' at {string.Join(", ", _options.Endpoints)}";

    private async Task LoadAsync()
    {
        try
        {
            if (_settings is { } known)
            {
                await known.RefreshAsync(_stop.Token).ConfigureAwait(false); // The application called Reload.
            }
            else
            {
                _settings = await OpenAsync().ConfigureAwait(false);
            }

            if (Apply(_settings))
            {
                Announce();
            }
        }
        catch (KvorumClientException e) when (_isOptional || _settings is not null)
        {
            _logger.SettingsAway(_prefix, e.Message); // The current settings stay in effect.
        }
        catch (KvorumRefusedException e)
        {
            throw new InvalidOperationException($"Settings '{_prefix}/': {e.Message}", e);
        }
        catch (KvorumClientException e)
        {
            throw new InvalidOperationException(
                $"Settings '{_prefix}/': the cluster is unavailable. Pass optional: true to start without them and "
                + $"load them later. {e.Message} If the cluster is healthy, raise the client's Timeout: under a small "
                + "CPU limit, a new process can spend all of it preparing its first call.",
                e);
        }

        _following ??= FollowAsync();
    }

    /// <summary>
    /// Whether the current settings already reflect a change. Values are compared, not revisions, because after a
    /// restore from backup a newer change can have a lower revision than the value that it replaces.
    /// </summary>
    private bool IsApplied(DictionaryChange<string> change) =>
        Data.TryGetValue(SettingMistakes.PathOf(change.Key), out var value)
            ? !change.IsRemoved && value == change.Value
            : change.IsRemoved;

    private Task<DistributedDictionary<string>> OpenAsync() => DistributedDictionary<string>.OpenAsync(
        _client, _prefix, new TextValueSerializer(), RefreshPolicy.Live, _stop.Token);

    private async Task FollowAsync()
    {
        // Detach from the current trace, because the watch runs for much longer than the operation that loaded the
        // settings.
        Activity.Current = null;
        try
        {
            var settings = _settings ??= await OpenWhenAvailableAsync().ConfigureAwait(false);
            await using var changes = settings.Changes(cancel: _stop.Token).GetAsyncEnumerator();
            var next = changes.MoveNextAsync(); // Subscribe first, so that no change is missed.
            ApplyAndNotify(settings);
            while (await next.ConfigureAwait(false))
            {
                if (!IsApplied(changes.Current))
                {
                    ApplyAndNotify(settings);
                }

                next = changes.MoveNextAsync();
            }
        }
        catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
        {
            // The application is shutting down, or has replaced its configuration.
        }
        catch (Exception e)
        {
            _logger.SettingsLost(e, _prefix);
        }
    }

    private async Task<DistributedDictionary<string>> OpenWhenAvailableAsync()
    {
        BackgroundCalls.Begin();
        for (string? refusal = null; ;)
        {
            try
            {
                return await OpenAsync().ConfigureAwait(false);
            }
            catch (KvorumClientException e)
            {
                if (e is KvorumRefusedException && e.Message != refusal)
                {
                    refusal = e.Message;

                    // Log when the cluster refuses the request with a new error message. Unlike an outage, a refusal
                    // will not go away without intervention.
                    _logger.SettingsAway(_prefix, refusal);
                }

                await Task.Delay(RetryPause, _options.Time, _stop.Token).ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// Applies the settings, and runs change callbacks on the thread pool so that they cannot delay later changes.
    /// </summary>
    private void ApplyAndNotify(DistributedDictionary<string> settings)
    {
        if (Apply(settings))
        {
            _ = Task.Run(Announce);
        }
    }

    /// <summary>
    /// Applies all settings of one revision atomically, so that a reader never sees half of a transaction.
    /// </summary>
    /// <returns>Whether any setting has changed.</returns>
    private bool Apply(DistributedDictionary<string> settings)
    {
        lock (_taking)
        {
            var data = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
            var ordered = settings.OrderBy(setting => setting.Key, StringComparer.Ordinal).ToArray();
            foreach (var (key, value) in ordered)
            {
                data[SettingMistakes.PathOf(key)] = value;
            }

            var reported = _mistakes;
            _mistakes = [.. SettingMistakes.In(ordered)];
            foreach (var (key, problem) in _mistakes.Except(reported))
            {
                _logger.SettingDoubtful(key, _prefix, problem);
            }

            if (data.Count == 0 && !_isOptional && !_isMissing)
            {
                _logger.SettingsMissing(_prefix, string.Join(", ", _options.Endpoints));
            }

            _isMissing = data.Count == 0;
            if (data.Count == Data.Count && data.All(setting =>
                Data.TryGetValue(setting.Key, out var before) && before == setting.Value))
            {
                return false;
            }

            Data = data;
            return true;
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
            _logger.SettingsRefused(e, _prefix); // A failing application callback must not stop later changes.
        }
    }
}
