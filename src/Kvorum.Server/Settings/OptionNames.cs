using System.Collections.Frozen;
using System.Text.RegularExpressions;

namespace Kvorum.Server;

/// <summary>
/// The server speaks of its settings by their flags. Who embeds a node knows them as properties of
/// <see cref="KvorumOptions"/>: here the border translates, in failures and in the log.
/// </summary>
internal static partial class OptionNames
{
    private static readonly FrozenDictionary<string, string> Properties = new Dictionary<string, string>
    {
        ["name"] = nameof(KvorumOptions.Name),
        ["data-dir"] = nameof(KvorumOptions.DataPath),
        ["initial-advertise-peer-urls"] = nameof(KvorumOptions.PeerUrl),
        ["listen-peer-urls"] = nameof(KvorumOptions.PeerListenUrl),
        ["initial-cluster"] = nameof(KvorumOptions.Members),
        ["initial-cluster-token"] = nameof(KvorumOptions.ClusterToken),
        ["join"] = nameof(KvorumOptions.JoinUrls),
        ["listen-client-urls"] = nameof(KvorumOptions.ClientUrls),
        ["advertise-client-urls"] = nameof(KvorumOptions.AdvertiseClientUrls),
        ["quota-backend-bytes"] = nameof(KvorumOptions.EngineBytesMax),
        ["auto-compaction-retention"] =
            $"{nameof(KvorumOptions.HistoryAge)} or {nameof(KvorumOptions.HistoryRevisions)}",
        ["backup-dir"] = nameof(KvorumOptions.BackupPath),
        ["backup-interval"] = nameof(KvorumOptions.BackupInterval),
        ["backup-keep"] = nameof(KvorumOptions.BackupsKept),
        ["auth-token"] = $"{nameof(KvorumOptions.Auth)}.{nameof(AuthOptions.Token)}",
        ["auth-token-ttl"] = $"{nameof(KvorumOptions.Auth)}.{nameof(AuthOptions.TokenTtl)}",
        ["bcrypt-cost"] = $"{nameof(KvorumOptions.Auth)}.{nameof(AuthOptions.BcryptCost)}",
        ["audit-log"] = $"{nameof(KvorumOptions.Auth)}.{nameof(AuthOptions.AuditLogPath)}",
        ["audit-writes"] = $"{nameof(KvorumOptions.Auth)}.{nameof(AuthOptions.AuditsWrites)}",
        ["require-auth"] = $"{nameof(KvorumOptions.Auth)}.{nameof(AuthOptions.IsRequired)}",
        ["await-auth"] = $"{nameof(KvorumOptions.Auth)}.{nameof(AuthOptions.IsAwaited)}",
        ["join-user"] = $"{nameof(KvorumOptions.Auth)}.{nameof(AuthOptions.JoinUser)}",
        ["join-password-file"] = $"{nameof(KvorumOptions.Auth)}.{nameof(AuthOptions.JoinPassword)}",
        ["cors"] = nameof(KvorumOptions.AllowedOrigins),
        ["allow-insecure"] = nameof(KvorumOptions.AllowInsecure),
        ["cert-file"] = $"{nameof(KvorumOptions.ClientTls)}.{nameof(TlsFiles.CertificatePath)}",
        ["key-file"] = $"{nameof(KvorumOptions.ClientTls)}.{nameof(TlsFiles.KeyPath)}",
        ["trusted-ca-file"] = $"{nameof(KvorumOptions.ClientTls)}.{nameof(TlsFiles.TrustedCaPath)}",
        ["client-cert-auth"] = $"{nameof(KvorumOptions.ClientTls)}.{nameof(TlsFiles.DemandsCertificate)}",
        ["client-cert-allowed-cn"] = $"{nameof(KvorumOptions.ClientTls)}.{nameof(TlsFiles.AllowedCommonName)}",
        ["peer-cert-file"] = $"{nameof(KvorumOptions.PeerTls)}.{nameof(TlsFiles.CertificatePath)}",
        ["peer-key-file"] = $"{nameof(KvorumOptions.PeerTls)}.{nameof(TlsFiles.KeyPath)}",
        ["peer-trusted-ca-file"] = $"{nameof(KvorumOptions.PeerTls)}.{nameof(TlsFiles.TrustedCaPath)}",
        ["peer-client-cert-auth"] = $"{nameof(KvorumOptions.PeerTls)}.{nameof(TlsFiles.DemandsCertificate)}",
        ["peer-cert-allowed-cn"] = $"{nameof(KvorumOptions.PeerTls)}.{nameof(TlsFiles.AllowedCommonName)}",
    }.ToFrozenDictionary(StringComparer.Ordinal);

    /// <summary>A message with the settings called as this node's owner calls them.</summary>
    public static string For(ServerOptions options, string message) =>
        options.IsEmbedded ? InProperties(message) : message;

    /// <summary>Flags become properties; what is no flag of a server stays.</summary>
    public static string InProperties(string message) => Flag().Replace(message, match =>
        PropertyOf(match.Groups["flag"].Value) is { } property ? $"{nameof(KvorumOptions)}.{property}" : match.Value);

    private static string? PropertyOf(string flag) =>
        ScalarSettings.All.FirstOrDefault(row => row.Name == flag)?.Property ?? Properties.GetValueOrDefault(flag);

    /// <summary>With two dashes; or without them, where the flag's own dash tells it from other words.</summary>
    [GeneratedRegex(@"(?<![^\s(])(?:--(?<flag>[a-z]+(?:-[a-z]+)*)|(?<flag>[a-z]+(?:-[a-z]+)+))(?![^\s:.,;)])")]
    private static partial Regex Flag();
}
