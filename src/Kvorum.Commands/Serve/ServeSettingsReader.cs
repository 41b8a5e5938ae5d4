using Kvorum.Server.Input;
using Kvorum.Server.Settings;

namespace Kvorum.Commands.Serve;

/// <summary>
/// Merges the settings from, in rising precedence, defaults, ETCD_* variables, the file, KVORUM_* variables and flags.
/// Every invalid value is reported with its source.
/// </summary>
internal static class ServeSettingsReader
{
    /// <summary>KVORUM_* variables that are not node settings but have another use, and so cause no warning.</summary>
    private static readonly string[] OtherVariables =
    [
        "KVORUM_ENDPOINTS", "KVORUM_CONFIG_FILE", "KVORUM_CACERT", "KVORUM_CERT", "KVORUM_KEY",
        "KVORUM_ALLOW_PLAINTEXT",
        "KVORUM_LOCK_KEY", "KVORUM_LOCK_TOKEN", "KVORUM_USER", "KVORUM_PASSWORD", "KVORUM_PASSWORD_FILE",
        "KVORUM_NEW_PASSWORD", EtcdEnvironment.ImageDirectory, ServeSettings.StableLeadershipVariable,
    ];

    /// <param name="flags">The value of each flag, keyed by its name without the leading dashes.</param>
    /// <param name="environment">All variables of the process.</param>
    /// <param name="warnings">Receives likely mistakes that do not prevent a start.</param>
    /// <exception cref="UsageException">Settings are invalid. The message has one line for each.</exception>
    public static ServeSettings Read(
        IReadOnlyDictionary<string, string> flags,
        IReadOnlyDictionary<string, string> environment,
        ICollection<string> warnings) => ReadWithSources(flags, environment, warnings).Settings;

    /// <summary>
    /// Reads the settings. For each setting, it also returns the raw text that was used and where that text came from.
    /// </summary>
    /// <param name="isReview">
    /// True when called by 'kvorum config'. Warnings then hide the cluster token, and the settings of the other nodes
    /// in the configuration file are validated too.
    /// </param>
    public static (ServeSettings Settings, IReadOnlyDictionary<string, GivenSetting> Given) ReadWithSources(
        IReadOnlyDictionary<string, string> flags,
        IReadOnlyDictionary<string, string> environment,
        ICollection<string> warnings,
        bool isReview = false)
    {
        var errors = new List<string>();
        var given = new Dictionary<string, GivenSetting>(StringComparer.Ordinal);

        var isEtcd = flags.ContainsKey(EtcdCommandLine.AsEtcd);
        ReadEnvironment(environment, given, warnings);

        // When running as etcd, skip flags with an empty value, which etcd treats as the default.
        foreach (var (name, text) in flags.Where(flag => !(isEtcd && flag.Value.Length == 0)))
        {
            given[EtcdFlagTable.KeyOf(name) ?? name] = new GivenSetting(text, SettingOrigin.Flag);
        }

        var file = flags.GetValueOrDefault(ServeSettingsTable.ConfigFile) ?? Variable("KVORUM_CONFIG_FILE")
            ?? (isEtcd ? Variable("ETCD_CONFIG_FILE") : null);
        var inFile = new Dictionary<string, GivenSetting>(StringComparer.Ordinal);
        if (file is not null && !(isEtcd && file.Length == 0))
        {
            var reader = new SettingsFile(PathArgument.Read("--config-file", file), isEtcd, warnings, errors);
            reader.ReadInto(inFile, above: given);
            errors.AddRange(isReview && errors.Count == 0 ? OtherNodes.Problems(reader, given, inFile) : []);
        }

        if (!isEtcd && inFile.GetValueOrDefault("data-dir") is { } named)
        {
            EtcdEnvironment.PreferDirectoryOfFile(named.Text, environment, given, warnings);
        }

        // When running as etcd, the file overrides the flags, as it does in etcd.
        foreach (var (key, value) in inFile.Where(pair => isEtcd || !given.ContainsKey(pair.Key)))
        {
            given[key] = value;
        }

        EtcdEnvironment.Merge(environment, given, hasOwnFile: file is [_, ..], warnings, errors);
        if (isEtcd && file is [_, ..])
        {
            EtcdEnvironment.KeepIdentityOfFile(given, inFile, warnings);
        }

        EtcdValues.Adapt(given, isEtcd, warnings);
        var settings = Apply(given, errors);
        if (isEtcd)
        {
            settings = settings.WithEtcdDefaults(given.ContainsKey);
        }

        ReportUnsupportedFlags(given, settings, isEtcd, warnings, errors);
        var token = settings.Server.InitialClusterToken;
        if (token != UserInputText.Clean(token))
        {
            warnings.Add(
                $"--initial-cluster-token {(isReview ? EffectiveSettings.Hidden : UserInputText.Quote(token))} "
                + "includes quotes or white space; nodes that have the token without them belong to another cluster");
        }

        settings = errors.Count == 0 ? settings.Complete(errors) : settings;
        return errors.Count == 0
            ? (settings, given)
            : throw new UsageException(string.Join(Environment.NewLine, errors));

        string? Variable(string name) =>
            environment.TryGetValue(name, out var text) && UserInputText.Clean(text).Length > 0 ? text : null;
    }

    /// <summary>Applies the given values to the defaults, without deriving dependent settings.</summary>
    public static ServeSettings Apply(Dictionary<string, GivenSetting> given, List<string> errors) =>
        ServeSettingsTable.All.Where(setting => given.ContainsKey(setting.Name)).Aggregate(
            new ServeSettings(), (settings, setting) => Apply(settings, setting, given[setting.Name], errors));

    private static ServeSettings Apply(
        ServeSettings settings, Setting setting, GivenSetting value, List<string> errors)
    {
        try
        {
            return setting.Read(settings, setting.Clean(value.Text));
        }
        catch (FormatException e)
        {
            errors.Add($"{setting.Flag}: expected {e.Message}, found {SettingText.Shown(value.Text)} ({value.Source})");
            return settings;
        }
    }

    private static void ReportUnsupportedFlags(
        Dictionary<string, GivenSetting> given, ServeSettings settings, bool isEtcd, ICollection<string> warnings,
        List<string> errors)
    {
        var path = settings.DataDir ?? settings.DefaultDataDir;
        foreach (var flag in EtcdFlagTable.All.Where(flag => flag.Row.Treatment is not Treatment.Honored))
        {
            if (flag.Name == flag.Key && given.TryGetValue(flag.Key, out var value))
            {
                // An obsolete flag is only a warning when running as etcd. For 'kvorum serve' it is an error, because
                // the obsolete --config is probably a mistake for --config-file.
                var isIdle = flag.Row.IsForFirstStart
                    ? DataPathCheck.HoldsNode(path) || DataPathCheck.EtcdDatabaseIn(path) is not null
                    : isEtcd && flag.Row == EtcdFlagTable.Obsolete;
                flag.ReportUnsupported(value, isIdle, warnings, errors);
            }
        }
    }

    private static void ReadEnvironment(
        IReadOnlyDictionary<string, string> environment,
        Dictionary<string, GivenSetting> given,
        ICollection<string> warnings)
    {
        foreach (var setting in ServeSettingsTable.All)
        {
            // Ignore an empty variable, because shells and Compose files use that for "not set".
            if (environment.TryGetValue(setting.Variable, out var text) && setting.Clean(text).Length > 0)
            {
                given[setting.Name] = new GivenSetting(text, SettingOrigin.Variable, setting.Variable);
            }
        }

        var unknown = environment.Keys
            // Check only the last word of the name. This also catches "export KVORUM_X", which a mistake in an env file
            // can produce.
            .Where(name => UserInputText.Clean(name).Split(' ')[^1]
                .StartsWith("KVORUM_", StringComparison.OrdinalIgnoreCase))
            .Except(ServeSettingsTable.All.Select(setting => setting.Variable))
            .Except(OtherVariables)
            .Order(StringComparer.Ordinal);
        foreach (var name in unknown)
        {
            warnings.Add($"environment {UserInputText.Quote(name)} is not a known setting and was ignored");
        }
    }
}
