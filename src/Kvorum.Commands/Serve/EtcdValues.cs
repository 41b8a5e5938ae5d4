using Kvorum.Protocol.Units;
using Kvorum.Server;

namespace Kvorum.Commands.Serve;

/// <summary>Replaces values that etcd starts with and Kvorum would refuse, each with a warning.</summary>
internal static class EtcdValues
{
    public static void Adapt(Dictionary<string, GivenSetting> given, bool isEtcd, ICollection<string> warnings)
    {
        foreach (var (key, value) in given.ToArray())
        {
            var text = TypedText.Clean(value.Text);
            var adapted = key switch
            {
                "initial-cluster" when isEtcd || TextOf("initial-cluster-state") == "existing" => OneUrlEach(text),
                _ when !value.IsFromEtcdFile => text,
                "auto-compaction-retention" when TextOf("auto-compaction-mode") == "revision" => Revisions(text),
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
            given.Remove(key);
            if (adapted is not null)
            {
                given[key] = value with { Text = adapted };
            }
        }

        string TextOf(string key) => TypedText.Clean(given.GetValueOrDefault(key)?.Text ?? "");

        // Without TLS there are no certificates to demand, and etcd serves everybody.
        bool HasTls(string port) => TextOf($"{port}cert-file") != "" || TextOf($"{port}trusted-ca-file") != ""
            || TextOf($"{port}auto-tls") is not ("" or "false");
    }

    /// <summary>
    /// etcd repeats a name for each of its peer URLs, and 'etcdctl member add' prints none for a member that has not
    /// started yet.
    /// </summary>
    private static string OneUrlEach(string members) => string.Join(
        ',',
        members.Split(',').Where(member => !member.StartsWith('=')).DistinctBy(member => member.Split('=')[0]));

    /// <summary>etcd takes a duration for its nanoseconds, which is more revisions than there ever are.</summary>
    private static string? Revisions(string text)
    {
        try
        {
            return Quantity.Count(text) is null && Quantity.Milliseconds(text, 1, 0) >= Quantity.Second ? null : text;
        }
        catch (FormatException)
        {
            return text; // The setting reports it.
        }
    }

    /// <returns>Null for the default, which is what 0 stands for in a generated file.</returns>
    private static string? WithinLimits(string key, string text)
    {
        try
        {
            ServeSettingsTable.Find(key)?.Read(new ServeSettings(), text);
            return text;
        }
        catch (FormatException e)
        {
            // Like etcd, it takes the default for a wrong cost: the nearest would be the weakest or the slowest.
            return e is not OutOfRangeException range ? text : key == "bcrypt-cost" ? null : range.Nearest;
        }
    }
}
