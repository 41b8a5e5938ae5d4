using System.Text;
using System.Text.Unicode;

namespace Kvorum.Client;

/// <summary>A configuration provider with one setting for each key under a prefix.</summary>
internal sealed class ClusterSettings(KvorumClientOptions options, string prefix, bool isOptional)
    : ClusterConfiguration(options, $"{prefix}/", isOptional)
{
    private readonly Lock _taking = new();
    private DistributedDictionary<Setting>? _settings;
    private bool _isMissing;
    private (string Key, string Problem)[] _mistakes = [];

    protected override async Task<bool> ReadAsync(bool isRequired)
    {
        if (_settings is { } known)
        {
            await known.RefreshAsync(Stop).ConfigureAwait(false);
        }
        else
        {
            _settings = await OpenAsync().ConfigureAwait(false);
        }

        return Apply(_settings);
    }

    protected override async Task FollowAsync()
    {
        var settings = _settings ??= await RetryAsync(OpenAsync).ConfigureAwait(false);
        await using var changes = settings.Changes(cancellationToken: Stop).GetAsyncEnumerator();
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

    protected override void LogUnavailable(string problem) => Logger.SettingsAway(prefix, problem);

    protected override void LogCallbackFailure(Exception failure) => Logger.SettingsRefused(failure, prefix);

    protected override void LogEnd(Exception failure) => Logger.SettingsLost(failure, prefix);

    /// <summary>
    /// Whether the current settings already reflect a change. Values are compared, not revisions, because after a
    /// restore from backup a newer change can have a lower revision than the value that it replaces.
    /// </summary>
    private bool IsApplied(DictionaryChange<Setting> change) =>
        Data.TryGetValue(SettingMistakes.PathOf(change.Key), out var value)
            ? !change.IsRemoved && value == change.Value.Text
            : change.IsRemoved;

    private Task<DistributedDictionary<Setting>> OpenAsync() =>
        DistributedDictionary<Setting>.OpenAsync(Client, prefix, new SettingFormat(), RefreshPolicy.Live, Stop);

    private void ApplyAndNotify(DistributedDictionary<Setting> settings)
    {
        if (Apply(settings))
        {
            AnnounceLater();
        }
    }

    /// <summary>Applies all settings of one revision.</summary>
    /// <returns>Whether any setting has changed.</returns>
    private bool Apply(DistributedDictionary<Setting> settings)
    {
        lock (_taking)
        {
            var data = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
            var ordered = settings.OrderBy(setting => setting.Key, StringComparer.Ordinal)
                .Select(setting => KeyValuePair.Create(setting.Key, setting.Value.Text)).ToArray();
            foreach (var (key, value) in ordered.Where(setting => setting.Value is not null))
            {
                data[SettingMistakes.PathOf(key)] = value;
            }

            var reported = _mistakes;
            _mistakes = [.. SettingMistakes.In(ordered)];
            foreach (var (key, problem) in _mistakes.Except(reported))
            {
                Logger.SettingDoubtful(key, prefix, problem);
            }

            if (data.Count == 0 && !IsOptional && !_isMissing)
            {
                Logger.SettingsMissing(prefix, Endpoints);
            }

            _isMissing = data.Count == 0;
            return Replace(data);
        }
    }

    /// <param name="Text">Null if the value is not UTF-8.</param>
    private readonly record struct Setting(string? Text);

    /// <summary>Reads any value, because a dictionary reports no change for one that it cannot read.</summary>
    private sealed class SettingFormat : IValueSerializer<Setting>
    {
        public Bytes Serialize(Setting value) => throw new NotSupportedException("Settings are only read.");

        public Setting Deserialize(Bytes bytes) =>
            new(Utf8.IsValid(bytes.Span) ? Encoding.UTF8.GetString(bytes.Span) : null);
    }
}
