using System.Net.Security;
using System.Security.Authentication;
using System.Text.RegularExpressions;
using Kvorum.Server;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;

namespace Kvorum.Commands.Serve;

/// <summary>The TLS-related settings in <see cref="ServeSettingsTable"/>.</summary>
internal static partial class TlsSettings
{
    private delegate ServerOptions Change(ServerOptions options, Func<TlsFiles, TlsFiles> change);

    public static IEnumerable<Setting> All =>
    [
        .. OfPort(TlsFlags.Clients, "client", "none", OnClientPort),
        .. OfPort(TlsFlags.Peers, "peer", "system CAs", OnPeerPort),
        ServeSettingsTable.OfServer("self-signed-cert-validity", "YEARS", "Lifetime of generated certificates.", "1",
            (options, text) => OnBoth(options, tls => tls with { SelfSignedYears = (int)Amount.Count(text, 1, 1000) })),
        ServeSettingsTable.OfServer("cipher-suites", "NAMES", "Cipher suites allowed with TLS 1.2.", "the system's",
            (options, text) =>
                OnBoth(options, tls => tls with { CipherSuites = [.. SettingText.Words(text).Select(CipherSuite)] })),
        new("tls-min-version", "TLS1.2|TLS1.3", "Oldest TLS version allowed.", "TLS1.2",
            (settings, text) => settings with { TlsMinVersion = Version(text) }),
        new("tls-max-version", "TLS1.2|TLS1.3", "Newest TLS version allowed.", "TLS1.3",
            (settings, text) => settings with { TlsMaxVersion = Version(text) }),
    ];

    private static Setting[] OfPort(TlsFlags flags, string who, string defaultCa, Change change)
    {
        return
        [
            File(flags.Certificate, $"Certificate for https:// {who} URLs (PEM).",
                (tls, path) => tls with { CertificatePath = path }),
            File(flags.Key, "The certificate's unencrypted private key (PEM).",
                (tls, path) => tls with { KeyPath = path }),
            ServeSettingsTable.Switch(flags.Auto, $"Generate a self-signed certificate for {who} URLs.",
                (options, isOn) => change(options, tls => tls with { IsSelfSigned = isOn })),
            File(flags.ClientCertificate, $"Certificate for connecting to other members' {who} URLs.",
                (tls, path) => tls with { ClientCertificatePath = path }, $"--{flags.Certificate}"),
            File(flags.ClientKey, "That certificate's key.", (tls, path) => tls with { ClientKeyPath = path }),
            File(flags.TrustedCa, $"CAs for {who} certificates; makes them mandatory.",
                (tls, path) => tls with { TrustedCaPath = path }, defaultCa),
            ServeSettingsTable.Switch(flags.Demand, $"Require {who} certificates; needs --{flags.TrustedCa}.",
                (options, isOn) => change(options, tls => tls with { DemandsCertificate = isOn })),
            File(flags.Revocations, $"Revoked {who} certificates (CRL, PEM or DER).",
                (tls, path) => tls with { RevocationsPath = path }),
            Text(flags.AllowedCommonName, "NAMES", $"Common names allowed in {who} certificates.", "any",
                (tls, text) => tls with { AllowedCommonName = SettingText.NotEmpty(text, "a name") }),
            Text(flags.AllowedHostname, "HOSTS", $"A {who} certificate must be valid for one of them.", "any",
                (tls, text) => tls with { AllowedHostnames = SettingText.Words(text) }),
        ];

        Setting File(string name, string summary, Func<TlsFiles, string, TlsFiles> set, string byDefault = "none") =>
            Text(name, "FILE", summary, byDefault, (tls, text) => set(tls, SettingText.File(text)));

        Setting Text(
            string name, string value, string summary, string byDefault, Func<TlsFiles, string, TlsFiles> read) =>
            ServeSettingsTable.OfServer(
                name, value, summary, byDefault, (options, text) => change(options, tls => read(tls, text)));
    }

    private static ServerOptions OnClientPort(ServerOptions options, Func<TlsFiles, TlsFiles> change) =>
        options with { ClientTls = change(options.ClientTls) };

    private static ServerOptions OnPeerPort(ServerOptions options, Func<TlsFiles, TlsFiles> change) =>
        options with { PeerTls = change(options.PeerTls) };

    private static ServerOptions OnBoth(ServerOptions options, Func<TlsFiles, TlsFiles> change) =>
        OnPeerPort(OnClientPort(options, change), change);

    private static SslProtocols Version(string text) => text.ToUpperInvariant() switch
    {
#pragma warning disable CA5398 // The operator selects the TLS version explicitly.
        "TLS1.2" => SslProtocols.Tls12,
        "TLS1.3" => SslProtocols.Tls13,
#pragma warning restore CA5398
        _ => throw new FormatException("TLS1.2 or TLS1.3"),
    };

    private static TlsCipherSuite CipherSuite(string text)
    {
        // Go also accepts the ChaCha20 suites without the _SHA256 suffix, so add it.
        var name = text.ToUpperInvariant();
        name += name.EndsWith("_POLY1305", StringComparison.Ordinal) ? "_SHA256" : "";
        return GoSuite().IsMatch(name) && Enum.TryParse<TlsCipherSuite>(name, out var suite)
            ? suite
            : throw new FormatException(
                $"names such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 ({UserInputText.Quote(text)} is unknown)");
    }

    /// <summary>Matches the cipher suite families that Go implements, all of which encrypt and authenticate.</summary>
    [GeneratedRegex("^TLS_((ECDHE_RSA|ECDHE_ECDSA|RSA)_WITH_)?(AES|CHACHA20|3DES|RC4)_")]
    private static partial Regex GoSuite();
}
