namespace Kvorum.Server.Settings;

/// <summary>
/// The flag names of the <see cref="TlsFiles"/> settings, for messages; empty for a setting without a flag.
/// </summary>
internal sealed record TlsFlags(
    string Certificate, string Key, string TrustedCa, string Demand, string AllowedCommonName)
{
    public static TlsFlags Clients { get; } =
        new("cert-file", "key-file", "trusted-ca-file", "client-cert-auth", "client-cert-allowed-cn");

    public static TlsFlags Peers { get; } =
        new(
            "peer-cert-file", "peer-key-file", "peer-trusted-ca-file", "peer-client-cert-auth", "peer-cert-allowed-cn");

    /// <summary>The flags of client commands, which match etcdctl's.</summary>
    public static TlsFlags CommandLine { get; } = new("cert", "key", "cacert", "", "");

    public bool IsOfPeers => ReferenceEquals(this, Peers);

    public string Auto => IsOfPeers ? "peer-auto-tls" : "auto-tls";

    public string ClientCertificate => IsOfPeers ? "peer-client-cert-file" : "client-cert-file";

    public string ClientKey => IsOfPeers ? "peer-client-key-file" : "client-key-file";

    public string Revocations => IsOfPeers ? "peer-crl-file" : "client-crl-file";

    public string AllowedHostname => IsOfPeers ? "peer-cert-allowed-hostname" : "client-cert-allowed-hostname";
}
