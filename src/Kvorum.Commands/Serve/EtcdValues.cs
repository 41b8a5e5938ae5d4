using Kvorum.Protocol.Units;
using Kvorum.Server;

namespace Kvorum.Commands.Serve;

/// <summary>Replaces values that etcd accepts but Kvorum would reject, with a warning for each.</summary>
internal static class EtcdValues
{
    public static void Adapt(Dictionary<string, GivenSetting> given, bool isEtcd, ICollection<string> warnings)
    {
        foreach (var (key, value) in given.ToArray())
        {
            var text = UserInputText.Clean(value.Text);
            var isForEtcd = IsForEtcd(key, value, isEtcd);
            if (isForEtcd && UnknownItems(key, text) is [_, ..] unknown)
            {
                // Show only the names, because an option of --auth-token may hold a secret.
                var names = unknown.Select(item => SettingText.Shown(item.Split('=')[0]));
                warnings.Add($"--{key}: ignoring {string.Join(", ", names)} ({value.Source})");
                Replace(key, string.Join(',', ItemsOf(text).Except(unknown)) is [_, ..] rest ? rest : null);
                continue;
            }

            var adapted = key switch
            {
                "initial-cluster" when isEtcd || TextOf("initial-cluster-state") == "existing" => OneUrlEach(text),
                _ when !isForEtcd => text,
                "auto-compaction-retention" => Retention(text, TextOf("auto-compaction-mode")),
                "log-level" or "log-format" or "tls-max-version" => FailureOf(key, text) is null ? text : null,

                // The next cases drop client certificate checks if TLS is off, because etcd file templates often set
                // them anyway. A check from a flag or variable is deliberate, so it is never dropped.
                _ when !value.IsFromEtcdFile => WithinLimits(key, text),
                "client-cert-auth" when text == "true" && !HasTls("") => "false",
                "peer-client-cert-auth" when text == "true" && !HasTls("peer-") => "false",
                "client-cert-allowed-cn" or "client-cert-allowed-hostname" when !HasTls("") => null,
                "peer-cert-allowed-cn" or "peer-cert-allowed-hostname" when !HasTls("peer-") => null,
                _ => WithinLimits(key, text),
            };
            if (adapted == text)
            {
                continue;
            }

            warnings.Add($"--{key}: using {adapted ?? "the default"} for {SettingText.Shown(text)} ({value.Source})");
            Replace(key, adapted);
        }

        void Replace(string key, string? text)
        {
            if (given.Remove(key, out var value) && text is not null)
            {
                given[key] = value with { Text = text };
            }
        }

        string TextOf(string key) => UserInputText.Clean(given.GetValueOrDefault(key)?.Text ?? "");

        // Whether a port has any TLS setting. Without one, etcd ignores certificate checks and serves all clients.
        bool HasTls(string port) => TextOf($"{port}cert-file") != "" || TextOf($"{port}trusted-ca-file") != ""
            || TextOf($"{port}auto-tls") is not ("" or "false");
    }

    /// <summary>
    /// Whether a value was written for etcd. Kvorum's own flags, variables and files stay strict, to reveal typos.
    /// </summary>
    private static bool IsForEtcd(string key, GivenSetting value, bool isEtcd) => value.Origin switch
    {
        SettingOrigin.Flag => isEtcd && EtcdFlagTable.All.Any(flag => flag.Key == key),
        SettingOrigin.Variable => value.Location?.StartsWith(EtcdEnvironment.Prefix, StringComparison.Ordinal) is true,
        _ => value.IsFromEtcdFile,
    };

    private static string[] ItemsOf(string list) =>
        [.. list.Split(',').Select(UserInputText.Clean).Where(item => item.Length > 0)];

    /// <summary>
    /// Returns the unsupported items of a list, provided that dropping them does not make the setting more permissive.
    /// </summary>
    private static string[] UnknownItems(string key, string list) => (key, ItemsOf(list)) switch
    {
        ("cors", var origins) => [.. origins.Where(origin => !OptionCheck.IsOrigin(origin))],

        // Drop unknown suites only if a known one remains, because an empty list would allow every suite.
        ("cipher-suites", var suites) when suites.Any(suite => FailureOf(key, suite) is null) =>
            [.. suites.Where(suite => FailureOf(key, suite) is not null)],
        ("auth-token", ["simple", .. var options]) => options,
        ("auth-token", ["jwt", .. var options]) =>
            [.. options.Where(option => option.Split('=') is [var name, _] && !JwtTokens.IsOption(name.Trim()))],
        _ => [],
    };

    /// <summary>
    /// Keeps one URL per named member. etcd repeats a name for each peer URL, and 'etcdctl member add' prints no name
    /// for a member that has not started.
    /// </summary>
    private static string OneUrlEach(string members) => string.Join(
        ',',
        members.Split(',').Where(member => !member.StartsWith('=')).DistinctBy(member => member.Split('=')[0]));

    /// <summary>
    /// Adapts a retention value. In revision mode etcd reads a duration as its number of nanoseconds, which in effect
    /// disables compaction.
    /// </summary>
    private static string? Retention(string text, string mode)
    {
        try
        {
            if (mode.Equals("revision", StringComparison.OrdinalIgnoreCase))
            {
                var isDuration = Quantity.Count(text) is null && Quantity.Milliseconds(text, 1, 0) >= Quantity.Second;
                return isDuration ? null : text;
            }

            _ = Amount.Retention(text);
            return text;
        }
        catch (FormatException e)
        {
            // Clamp an out-of-range value. Keep any other invalid value, so that the setting's parser reports it.
            return (e as OutOfRangeException)?.Nearest ?? text;
        }
    }

    /// <summary>Clamps an out-of-range number to the nearest allowed value.</summary>
    /// <returns>Null to use the default. That is the result for 0, which generated files use for "unset".</returns>
    private static string? WithinLimits(string key, string text) =>
        FailureOf(key, text) is not OutOfRangeException range ? text
        : key == "bcrypt-cost" ? null // As in etcd, use the default: clamping gives the weakest or slowest cost.
        : range.Nearest;

    private static FormatException? FailureOf(string key, string text)
    {
        try
        {
            ServeSettingsTable.Find(key)?.Read(new ServeSettings(), text);
            return null;
        }
        catch (FormatException e)
        {
            return e;
        }
    }
}
