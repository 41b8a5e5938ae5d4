using System.Diagnostics;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Client;

/// <summary>Settings that stand in a cluster, followed while the program runs.</summary>
internal sealed class ClusterSettings : ConfigurationProvider, IDisposable
{
    /// <summary>Between two tries to reach a cluster that was away when the program started.</summary>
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
    /// Configuration is read synchronously: this blocks for as long as one call to the cluster may take.
    /// </summary>
    public override void Load() => Task.Run(LoadAsync).GetAwaiter().GetResult();

    /// <summary>Takes the application's loggers, unless the options name others.</summary>
    public void Offer(ILoggerFactory loggers) => (_options.Loggers as StartupLog)?.ForwardTo(loggers);

    /// <summary>Ends what follows the settings, too: it lives by the client.</summary>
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
                await known.RefreshAsync(_stop.Token).ConfigureAwait(false); // Somebody called Reload.
            }
            else
            {
                _settings = await OpenAsync().ConfigureAwait(false);
            }

            if (Take(_settings))
            {
                Announce();
            }
        }
        catch (KvorumClientException e) when (_isOptional || _settings is not null)
        {
            _logger.SettingsAway(_prefix, e.Message); // Those that were read before stay as they are.
        }
        catch (KvorumRefusedException e)
        {
            throw new InvalidOperationException($"Settings '{_prefix}/': {e.Message}", e);
        }
        catch (KvorumClientException e)
        {
            throw new InvalidOperationException(
                $"Settings '{_prefix}/': the cluster is unavailable. Pass optional: true to start without them and "
                + $"load them later. {e.Message}",
                e);
        }

        _following ??= FollowAsync();
    }

    /// <summary>By value: after a restore, a change can have an older revision than the one it undoes.</summary>
    private bool IsTaken(DictionaryChange<string> change) =>
        Data.TryGetValue(SettingMistakes.PathOf(change.Key), out var value)
            ? !change.IsRemoved && value == change.Value
            : change.IsRemoved;

    private Task<DistributedDictionary<string>> OpenAsync() => DistributedDictionary<string>.OpenAsync(
        _client, _prefix, new TextValueSerializer(), RefreshPolicy.Live, _stop.Token);

    private async Task FollowAsync()
    {
        Activity.Current = null; // This outlives the trace that loaded the settings.
        try
        {
            var settings = _settings ??= await OpenWhenThereAsync().ConfigureAwait(false);
            await using var changes = settings.Changes(cancel: _stop.Token).GetAsyncEnumerator();
            var next = changes.MoveNextAsync(); // From here on no change is missed.
            TakeAndGoOn(settings);
            while (await next.ConfigureAwait(false))
            {
                if (!IsTaken(changes.Current))
                {
                    TakeAndGoOn(settings);
                }

                next = changes.MoveNextAsync();
            }
        }
        catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
        {
            // The program ends, or has a new configuration.
        }
        catch (Exception e)
        {
            _logger.SettingsLost(e, _prefix);
        }
    }

    private async Task<DistributedDictionary<string>> OpenWhenThereAsync()
    {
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
                    _logger.SettingsAway(_prefix, refusal = e.Message); // Waiting alone will not help.
                }

                await Task.Delay(RetryPause, _options.Time, _stop.Token).ConfigureAwait(false);
            }
        }
    }

    /// <summary>A change callback that blocks must not hold back later values.</summary>
    private void TakeAndGoOn(DistributedDictionary<string> settings)
    {
        if (Take(settings))
        {
            _ = Task.Run(Announce);
        }
    }

    /// <summary>
    /// Takes all settings of one revision at once: who reads two that were changed together sees both or none.
    /// </summary>
    /// <returns>Whether any has changed.</returns>
    private bool Take(DistributedDictionary<string> settings)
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
            _logger.SettingsRefused(e, _prefix); // The program's own callback; the next change must still arrive.
        }
    }
}
