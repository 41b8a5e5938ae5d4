using Kvorum.Protocol.Units;
using Kvorum.Server.Auth;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;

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
                warnings.Add(MessageLimits.Apply($"--{key}: ignoring {string.Join(", ", names)} ({value.Source})"));
                Replace(key, string.Join(',', ItemsOf(text).Except(unknown)) is [_, ..] rest ? rest : null);
                continue;
            }

            var adapted = key switch
            {
                "initial-cluster" when isEtcd || TextOf("initial-cluster-state") == "existing" => OneUrlEach(text),
                _ when !isForEtcd => text,
                "auto-compaction-retention" => Retention(text, TextOf("auto-compaction-mode")),
                "log-level" or "log-format" or "tls-max-version" => FailureOf(key, text) is null ? text : null,

                // For values from an etcd configuration file, the following cases turn off client certificate checks on
                // a port without TLS, because templates for such files often enable the checks regardless. A check
                // enabled by a flag or environment variable is deliberate, so it is never turned off.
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

        // Whether a port has any TLS setting. If it has none, etcd ignores the options that require client
        // certificates, and serves all clients.
        bool HasTls(string port) => TextOf($"{port}cert-file") != "" || TextOf($"{port}trusted-ca-file") != ""
            || TextOf($"{port}auto-tls") is not ("" or "false");
    }

    /// <summary>
    /// Whether a value was given through one of etcd's flags, environment variables or files. Only such values are
    /// adapted. Kvorum's own flags, variables and files are validated strictly, so that typos are reported.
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
    /// Returns the items of a list setting that Kvorum does not support and can safely drop. Items are not returned if
    /// dropping them would make the setting more permissive.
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
    /// Reduces an initial cluster list to one URL per member, and drops entries without a name. etcd repeats a member's
    /// name for each of its peer URLs, and 'etcdctl member add' prints no name for a member that has not started.
    /// </summary>
    private static string OneUrlEach(string members) => string.Join(
        ',',
        members.Split(',').Where(member => !member.StartsWith('=')).DistinctBy(member => member.Split('=')[0]));

    /// <summary>
    /// Converts etcd's compaction retention value to one that Kvorum accepts. In revision mode, etcd reads a duration
    /// as a revision count equal to its nanoseconds. A second or more in effect disables compaction, so for such a
    /// value, as for a negative one, this returns null, which selects the default.
    /// </summary>
    private static string? Retention(string text, string mode)
    {
        try
        {
            if (mode.Equals("revision", StringComparison.OrdinalIgnoreCase))
            {
                return (Quantity.Count(text) is null ? Quantity.Milliseconds(text, bareUnit: null, 0) : null) switch
                {
                    < 0 or >= Quantity.Second => null,
                    >= 0 and var milliseconds => $"{(long)(milliseconds * 1_000_000)}",
                    _ => text,
                };
            }

            _ = Amount.Retention(text);
            return text;
        }
        catch (FormatException e)
        {
            // Clamp an out-of-range value. Keep any other invalid value, so that the setting's parser reports it.
            return e is OutOfRangeException range ? range.Nearest : text;
        }
    }

    /// <summary>Clamps an out-of-range number to the nearest allowed value.</summary>
    /// <returns>
    /// The value to use, or null for the default. An out-of-range 0 gives null, because generated configuration files
    /// use 0 to mean "unset".
    /// </returns>
    private static string? WithinLimits(string key, string text) =>
        FailureOf(key, text) is not OutOfRangeException range ? text
        : key == "bcrypt-cost" ? null // Use the default, as etcd does: the nearest valid cost is too weak or slow.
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
