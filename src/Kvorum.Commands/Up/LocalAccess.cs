using System.Security.Cryptography;
using Kvorum.Client;
using Kvorum.Commands.Auth;

namespace Kvorum.Commands.Up;

/// <summary>The TLS certificates and root password for connecting to a local cluster.</summary>
internal sealed class LocalAccess(string dataDir, bool isSecure)
{
    public const string AwaitAuth = "--await-auth";

    private const int PasswordDigits = 32;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly string _passwordPath = Path.GetFullPath(Path.Combine(dataDir, "root-password"));
    private readonly string _redisPasswordPath = Path.GetFullPath(Path.Combine(dataDir, "redis-password"));

    /// <summary>
    /// Set once authentication has been enabled. Nodes that start afterwards do not get --await-auth, because they must
    /// serve clients even if root has disabled authentication again.
    /// </summary>
    private volatile bool _wasSecured;

    /// <summary>The cluster's TLS certificates; null if it does not use TLS.</summary>
    public LocalCertificates? Certificates { get; } = isSecure ? new LocalCertificates(dataDir) : null;

    public string Scheme { get; } = isSecure ? Uri.UriSchemeHttps : Uri.UriSchemeHttp;

    /// <summary>Whether authentication is known to be enabled.</summary>
    public bool NeedsLogin { get; set; }

    /// <summary>The path of the file with root's password; null if that file does not exist.</summary>
    public string? PasswordPath => File.Exists(_passwordPath) ? _passwordPath : null;

    /// <summary>The path of the file with the mirrors' password; null if that file does not exist.</summary>
    public string? RedisPasswordPath => File.Exists(_redisPasswordPath) ? _redisPasswordPath : null;

    public string[] ServeFlags => Certificates is null ? []
        : _wasSecured ? Certificates.ServeFlags
        : [.. Certificates.ServeFlags, AwaitAuth];

    public string[] JoinFlags =>
        PasswordPath is { } path ? ["--join-user", AuthClient.Root, "--join-password-file", path] : [];

    public KvorumClient Connect(IEnumerable<LocalNode> nodes) => new(new KvorumClientOptions
    {
        Endpoints = [.. nodes.Select(node => node.ClientUrl)],
        Tls = Certificates is null ? null : KvorumTls.FromFiles(Certificates.CaPath),
        Timeout = Timeout,
    });

    /// <summary>Gives a secure cluster's mirrors a password, and returns <see cref="RedisPasswordPath"/>.</summary>
    public string? ProtectRedis()
    {
        if (Certificates is not null && RedisPasswordPath is null)
        {
            CreatePassword(_redisPasswordPath);
        }

        return RedisPasswordPath;
    }

    /// <summary>
    /// Enables authentication if it is off. Until that is done, the nodes of a new cluster refuse all other clients.
    /// This runs at every start, in case the first start was interrupted before enabling it.
    /// </summary>
    public async Task SecureAsync(KvorumClient client, IEnumerable<LocalNode> nodes)
    {
        if (!(await client.Auth.GetStatusAsync().ConfigureAwait(false)).IsEnabled)
        {
            using var proof = new DirectoryProof(nodes.Select(node => node.DataDir));
            using var owner = new KvorumClient(client.Options with { Token = proof.Token });
            await EnableAsync(owner.Auth).ConfigureAwait(false);
            await Console.Error.WriteLineAsync("Enabled authentication.").ConfigureAwait(false);
        }

        NeedsLogin = true;
        _wasSecured = true;
        if (PasswordPath is not null)
        {
            await WarnIfOutdatedAsync(client.Options).ConfigureAwait(false);
        }
    }

    private static void CreatePassword(string path) => NewFile.Write(
        path, $"{RandomNumberGenerator.GetHexString(PasswordDigits, lowercase: true)}\n", NewFile.Private);

    private async Task EnableAsync(AuthClient auth)
    {
        if (!(await auth.ListUsersAsync().ConfigureAwait(false)).Contains(AuthClient.Root))
        {
            if (PasswordPath is null)
            {
                CreatePassword(_passwordPath);
            }

            await auth.AddUserAsync(AuthClient.Root, ReadPassword()).ConfigureAwait(false);
        }

        await auth.EnableAsync().ConfigureAwait(false);
    }

    private async Task WarnIfOutdatedAsync(KvorumClientOptions options)
    {
        try
        {
            using var root = new KvorumClient(options with { User = AuthClient.Root, Password = ReadPassword() });
            await root.Auth.GetStatusAsync().ConfigureAwait(false);
        }
        catch (Exception e) when (e is KvorumRefusedException or UsageException)
        {
            await Console.Error.WriteLineAsync(
                $"kvorum up: warning: '{_passwordPath}' does not hold root's password. Update the file, or run "
                + "'kvorum auth reset-root'.").ConfigureAwait(false);
        }
    }

    private string ReadPassword() => PasswordFile.Read("kvorum up", _passwordPath);
}
