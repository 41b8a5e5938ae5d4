using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Client;
using Kvorum.Server.Tests.Security;

namespace Kvorum.SystemTests.Procedures;

/// <summary>
/// The certificates, keys and passwords of a setup, as settings of nodes and clients. Peers have a CA of their own,
/// and a node's certificate for clients cannot log in anywhere, so nothing works by sharing one certificate.
/// </summary>
internal sealed class Credentials : IDisposable
{
    public const string Root = "root";
    public const string Application = "app";
    public const string Leaver = "leaver";

    private readonly Setup _setup;
    private readonly TestCertificates _clients = new("Clients");
    private readonly TestCertificates _peers = new("Peers");
    private readonly TestCertificates _nextServers = new("Next servers");
    private readonly TestCertificates _nextPeers = new("Next peers");
    private readonly Dictionary<string, Server.TlsFiles> _users = [];
    private readonly string _clientTrust;
    private readonly string _systemTrust;

    public Credentials(Setup setup)
    {
        _setup = setup;
        foreach (var name in (string[])[Root, Application, Leaver, "stranger"])
        {
            _users[name] = _clients.Issue(name, purposes: TestCertificates.ForClients);
        }

        _clientTrust = Trust("clients.pem", _clients, _nextServers);
        _systemTrust = Trust("system.pem", _clients, _nextServers, _peers, _nextPeers);
        Trust("peers.pem", _peers);
        Install("server", _clients, TestCertificates.ForServers);
        Install("peer", _peers);
        ChangeJwtKey();
    }

    /// <summary>The file with the authorities of the nodes' client ports.</summary>
    public string Authority => _clientTrust;

    public string RootPassword { get; set; } = "root-password";

    /// <summary>With server-only TLS, nodes have no CA file, since one makes client certificates mandatory.</summary>
    public Dictionary<string, string> Environment =>
        _setup.Tls == TlsKind.ServerOnly ? new() { ["SSL_CERT_FILE"] = _systemTrust } : [];

    /// <summary>The settings of a node, which etcd has too.</summary>
    public IEnumerable<string> NodeFlags(bool hasPeerTls) =>
    [
        .. _setup.Tls == TlsKind.None ? [] : TlsFlags("--", "server", _clientTrust),
        .. hasPeerTls ? TlsFlags("--peer-", "peer", At("peers.pem")) : [],
        .. _setup.HasPasswords ? ["--bcrypt-cost=4"] : (string[])[],
        .. _setup.Auth == AuthKind.Jwt
            ? [$"--auth-token=jwt,sign-method=ES256,ttl=10m,priv-key={At("jwt.key")},pub-key={At("jwt.pub")}"]
            : (string[])[],
    ];

    /// <summary>What <c>--join</c> needs to act as root.</summary>
    public IEnumerable<string> JoinFlags() =>
    [
        .. _setup.HasPasswords ? [$"--join-password={RootPassword}"] : (string[])[],
        .. CertificateOf(Root) is { } own
            ? [$"--client-cert-file={own.CertificatePath}", $"--client-key-file={own.KeyPath}"]
            : (string[])[],
    ];

    /// <summary>The options with which <c>kvorum</c> and <c>etcdctl</c> act as root.</summary>
    public IEnumerable<string> CommandFlags(string prefix = "--") =>
    [
        .. _setup.Tls == TlsKind.None ? (string[])[] : [$"{prefix}cacert={_clientTrust}"],
        .. CertificateOf(Root) is { } own
            ? [$"{prefix}cert={own.CertificatePath}", $"{prefix}key={own.KeyPath}"]
            : (string[])[],
        .. _setup.HasPasswords ? [$"{prefix}user={Root}:{RootPassword}"] : (string[])[],
    ];

    public string? PasswordOf(string user) =>
        !_setup.HasPasswords ? null : user == Root ? RootPassword : $"{user}-password";

    public KvorumClient Connect(string user, IEnumerable<string> urls) => new(new KvorumClientOptions
    {
        Endpoints = [.. urls.Select(url => new Uri(url))],
        Tls = _setup.Tls == TlsKind.None ? null : TlsOf(CertificateOf(user)),
        User = _setup.HasPasswords ? user : null,
        Password = PasswordOf(user),
        Timeout = Wait.Usual,
    });

    /// <summary>Passes the handshake, as no user, if there are users to stop it afterwards.</summary>
    public SslClientAuthenticationOptions AnonymousTls() => TlsOf(_setup.HasUsers ? CertificateOf("stranger") : null);

    public SslClientAuthenticationOptions LeaverTls() => TlsOf(_users[Leaver]);

    /// <summary>Nodes read the key as they start.</summary>
    public void ChangeJwtKey()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        _clients.Write("jwt.key", key.ExportECPrivateKeyPem());
        _clients.Write("jwt.pub", key.ExportSubjectPublicKeyInfoPem());
    }

    /// <summary>Replaces the clients' revocation list, and returns its path. Nodes check no list's signature.</summary>
    public string Revoke(params string[] users)
    {
        var list = new CertificateRevocationListBuilder();
        foreach (var user in users)
        {
            using var certificate = X509CertificateLoader.LoadCertificateFromFile(_users[user].CertificatePath!);
            list.AddEntry(certificate);
        }

        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var der = list.Build(
            new X500DistinguishedName("CN=Clients"), X509SignatureGenerator.CreateForECDsa(key), users.Length,
            DateTimeOffset.UtcNow.AddDays(1), HashAlgorithmName.SHA256,
            X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier([1]));
        File.Move(_clients.Write("new.crl", PemEncoding.WriteString("X509 CRL", der)), At("clients.crl"), true);
        return At("clients.crl");
    }

    /// <summary>The steps that move the nodes to new CAs while they run.</summary>
    public Action[] Rotation() =>
    [
        () => Trust("peers.pem", _peers, _nextPeers),
        () =>
        {
            Install("server", _nextServers, TestCertificates.ForServers);
            Install("peer", _nextPeers);
        },
        () => Trust("peers.pem", _nextPeers),
    ];

    public void Dispose()
    {
        foreach (var authority in (TestCertificates[])[_clients, _peers, _nextServers, _nextPeers])
        {
            authority.Dispose();
        }
    }

    /// <summary>A user with a password shows a certificate that names no user.</summary>
    private Server.TlsFiles? CertificateOf(string user) =>
        _setup.Tls != TlsKind.Mutual ? null : _users[_setup.Auth == AuthKind.Certificates ? user : "stranger"];

    private SslClientAuthenticationOptions TlsOf(Server.TlsFiles? own) =>
        KvorumTls.FromFiles(_clientTrust, own?.CertificatePath, own?.KeyPath);

    private string[] TlsFlags(string prefix, string file, string trust) =>
    [
        $"{prefix}cert-file={At($"{file}.crt")}", $"{prefix}key-file={At($"{file}.key")}",
        .. _setup.Tls == TlsKind.Mutual
            ? [$"{prefix}trusted-ca-file={trust}", $"{prefix}client-cert-auth=true"]
            : (string[])[],
    ];

    private void Install(string file, TestCertificates authority, params string[] purposes)
    {
        var issued = authority.Issue($"new-{file}", purposes: purposes);
        File.Move(issued.CertificatePath!, At($"{file}.crt"), overwrite: true); // Issue writes both files.
        File.Move(issued.KeyPath!, At($"{file}.key"), overwrite: true);
    }

    private string Trust(string file, params TestCertificates[] authorities)
    {
        var written = _clients.Write("new.pem", string.Concat(authorities.Select(ca => File.ReadAllText(ca.RootPath))));
        File.Move(written, At(file), overwrite: true);
        return At(file);
    }

    private string At(string file) => Path.Combine(Path.GetDirectoryName(_clients.RootPath) ?? "", file);
}
