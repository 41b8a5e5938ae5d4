using System.Globalization;
using System.Text.RegularExpressions;
using Kvorum.Server.Auth;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;

namespace Kvorum.Commands.Serve;

/// <summary>The value that a node would use for a setting, without secrets.</summary>
/// <param name="Value">Null if the setting is not set.</param>
internal sealed record EffectiveSetting(string Name, string? Value, SettingOrigin Origin, string? Location)
{
    public string Source => Origin.ToString().ToLowerInvariant();
}

/// <summary>Validates settings and computes their effective values for 'kvorum config'.</summary>
internal static partial class EffectiveSettings
{
    public const string Hidden = "(hidden)";

    /// <summary>Runs the read-only startup checks that need no running node, and lists every setting's value.</summary>
    /// <param name="settings">The result of <see cref="ServeSettings.Complete"/>.</param>
    /// <exception cref="UsageException">A setting, or a certificate or key that it names, is invalid.</exception>
    public static IReadOnlyList<EffectiveSetting> Of(
        ServeSettings settings, IReadOnlyDictionary<string, GivenSetting> given)
    {
        var options = Check(settings);
        return [.. ServeSettingsTable.All.Select(Row)];

        EffectiveSetting Row(Setting setting)
        {
            var name = setting.Name;
            var computed = Computed(setting.Name, settings, options);
            var isReplaced = name is "join-password" && given.ContainsKey("join-password-file");
            if (!isReplaced && given.TryGetValue(name, out var value))
            {
                var text = name is "data-dir" or "initial-cluster" ? computed : Shown(name, setting.Clean(value.Text));
                return new(name, text, value.Origin, value.Location);
            }

            return computed is not null && computed != setting.DefaultText
                ? new(name, computed, SettingOrigin.Derived, null)
                : new(name, DefaultOf(setting, settings), SettingOrigin.Default, null);
        }
    }

    private static ServerOptions Check(ServeSettings settings)
    {
        try
        {
            var options = OptionCheck.Resolve(settings.ToServerOptions());
            _ = JwtTokens.Parse(options.Auth.Token, TimeProvider.System);
            _ = TlsCredentials.Parse(PemTexts.Read(options.ClientTls, TlsFlags.Clients));
            _ = TlsCredentials.Parse(PemTexts.Read(options.PeerTls, TlsFlags.Peers));
            return options;
        }
        catch (ArgumentException e)
        {
            throw new UsageException(e.Message);
        }
    }

    /// <summary>
    /// Returns the effective value of a setting that depends on other settings, on the data directory or on the
    /// machine.
    /// </summary>
    private static string? Computed(string name, ServeSettings settings, ServerOptions options) => name switch
    {
        "data-dir" => options.RootPath,
        "advertise-client-urls" => Urls(options.AdvertiseClientUrls),
        "initial-advertise-peer-urls" => Urls(settings.InitialAdvertisePeerUrls ?? []),
        "initial-cluster" =>
            string.Join(',', options.InitialCluster.Select(member => $"{member.Name}={Urls([member.PeerUrl])}")),
        "engine" => options.Engine?.Name,
        "engine-cache-bytes" => Plain(settings.EngineCacheBytes),
        "engine-buffer-bytes" => Plain(settings.EngineBufferBytes),
        "quota-backend-bytes" => Plain(options.Engine is null ? ServerLimits.EngineBytesDefault : -1),
        "client-cert-file" => options.ClientTls.CertificatePath,
        "client-key-file" => options.ClientTls.KeyPath,
        "peer-client-cert-file" => options.PeerTls.CertificatePath,
        "peer-client-key-file" => options.PeerTls.KeyPath,
        "join-password" => options.Auth.JoinPassword is null ? null : Hidden,
        "await-auth" => options.Auth.IsAwaited ? "true" : "false",
        "allow-insecure" => options.AllowInsecure ? "true" : "false",
        "leader-latency-moves" => options.Node.MovesLeaderForLatency ? "true" : "false",
        "auto-compaction-retention" => settings.AutoCompactionRetention,
        _ => null,
    };

    private static string? DefaultOf(Setting setting, ServeSettings settings) => setting switch
    {
        { Name: "engine" } => StorageEngine.Memory,
        { Name: "log-format" } => settings.LogFormat.ToString().ToLowerInvariant(),
        { Name: "auto-compaction-retention" } => "what fits",
        { DefaultText: "none" or ['-', '-', ..] } => null,
        _ => setting.DefaultText,
    };

    /// <summary>
    /// Masks secrets in a setting's value. The key file paths in --auth-token are masked too, in case a user entered
    /// the key itself instead of its path.
    /// </summary>
    private static string Shown(string name, string text) => name switch
    {
        "join-password" or "initial-cluster-token" => Hidden,
        "auth-token" => TokenKey().Replace(text, Hidden),
        _ => UrlPassword().Replace(text, Hidden),
    };

    private static string Urls(IEnumerable<Uri> urls) => string.Join(
        ',', urls.Select(url => SocketUrl.IsUnix(url) ? url.OriginalString : MemberUrl.WithPort(url)));

    private static string Plain(long number) => number.ToString(CultureInfo.InvariantCulture);

    [GeneratedRegex(@"(?<=-key\s*=)[^,]*")]
    private static partial Regex TokenKey();

    [GeneratedRegex("(?<=://[^:/?]*:)[^/?]*(?=@)")]
    private static partial Regex UrlPassword();
}
