using System.Net;
using System.Security.Authentication;
using Kvorum.Server.Input;

namespace Kvorum.Server.Settings;

/// <summary>
/// Checks options before anything is opened; each message names the option, what was expected and what was found.
/// </summary>
internal static class OptionCheck
{
    /// <summary>The wildcard that allows every CORS origin.</summary>
    public const string AnyOrigin = "*";

    /// <summary>Cleans the paths in the options, validates the options, and returns them.</summary>
    /// <exception cref="ArgumentException">An option is wrong.</exception>
    public static ServerOptions Resolve(ServerOptions options)
    {
        var resolved = options with
        {
            DataPath = options.DataPath.Length > 0 ? DataPathCheck.Resolve(options.DataPath) : "",
            ClientTls = Resolve(options.ClientTls, TlsFlags.Clients),
            PeerTls = Resolve(options.PeerTls, TlsFlags.Peers),
        };
        Validate(resolved);
        SharedAuthority.Check(resolved);
        return resolved;
    }

    /// <exception cref="ArgumentException">An option is wrong.</exception>
    public static void Validate(ServerOptions options)
    {
        Require(options.Name.Length > 0, "name", "a name", "nothing");
        Require(options.Name.All(MemberName.IsCharacter), "name", MemberName.Characters, $"\"{options.Name}\"");
        Require(options.DataPath.Length > 0, "data-dir", "a directory", "nothing");
        Require(!File.Exists(options.DataPath), "data-dir", "a directory", $"the file {options.DataPath}");
        ValidateUrls(
            "listen-client-urls", options.ListenClientUrls, mayBeAnyPort: true, mayBeNone: options.IsEmbedded);
        ValidateUrls(
            "advertise-client-urls", options.AdvertiseClientUrls, mayBeAnyPort: true, mayBeNone: options.IsEmbedded);
        ValidateUrls("listen-peer-urls", options.ListenPeerUrls, mayBeAnyPort: true);
        ValidateTls(options.ClientTls, TlsFlags.Clients);
        ValidateTls(options.PeerTls, TlsFlags.Peers);
        RequireCertificate("listen-client-urls", options.ListenClientUrls, options.ClientTls, TlsFlags.Clients);
        RequireCertificate("listen-peer-urls", options.ListenPeerUrls, options.PeerTls, TlsFlags.Peers);
        RequireCertificate("listen-client-http-urls", options.ClientPort.HttpUrls, options.ClientTls, TlsFlags.Clients);
        RequireCertificate("listen-metrics-urls", options.ClientPort.MetricsUrls, options.ClientTls, TlsFlags.Clients);

        // On macOS, .NET 10 and 11 serve at most TLS 1.2 (dotnet/runtime#1979). A later runtime may serve more.
        if (OperatingSystem.IsMacOS() && Environment.Version.Major <= 11)
        {
            RequireServiceWithoutTls13(options);
        }

        ValidateCluster(options);
        ValidateJoin(options);
        ValidateTimes(options);
        foreach (var setting in ScalarSettings.All)
        {
            setting.Validate(options);
        }

        Require(
            options.EngineBytesMax is null or > 0, "quota-backend-bytes", "more than 0", $"{options.EngineBytesMax}");
        ValidateHistory(options);
        Require(
            options.AllowedOrigins.All(IsOrigin), "cors", "* or origins such as https://ops.example",
            string.Join(',', options.AllowedOrigins));
        foreach (var feature in options.Features)
        {
            feature.Validate(options);
        }

        options.Auth.Validate();
        if (!options.AllowInsecure)
        {
            RefuseClearText("listen-client-urls", options.ListenClientUrls);
            RefuseClearText("listen-client-http-urls", options.ClientPort.HttpUrls);
            RefuseClearText("listen-peer-urls", options.ListenPeerUrls);
            RefuseUncheckedPeers(options);
        }
    }

    /// <summary>
    /// Whether the text is "*" or an origin as browsers send it: only a scheme, a host and any non-default port.
    /// </summary>
    public static bool IsOrigin(string text) => text == AnyOrigin
        || (Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Scheme is "http" or "https"
            && url.GetLeftPart(UriPartial.Authority) == text);

    public static bool IsLoopback(Uri url) => SocketUrl.IsUnix(url)
        || string.Equals(url.IdnHost, "localhost", StringComparison.OrdinalIgnoreCase)
        || (IPAddress.TryParse(url.IdnHost, out var address) && IPAddress.IsLoopback(address));

    /// <exception cref="ArgumentException">A setting is given without another that it requires.</exception>
    public static void ValidateTls(TlsFiles files, TlsFlags flags)
    {
        Require(files.KeyPath is not null || files.CertificatePath is null, flags.Certificate,
            $"--{flags.Key} as well", "none");
        Require(files.CertificatePath is not null || files.KeyPath is null, flags.Key,
            $"--{flags.Certificate} as well", "none");
        Require(files.TrustedCaPath is not null || !files.DemandsCertificate, flags.Demand,
            $"--{flags.TrustedCa} as well, to specify the certificate authority", "none");

        // Restrictions on certificates require a CA file. Without one, the port requests no client certificate, so the
        // restrictions would apply only to outgoing connections.
        var check = files.AllowedCommonName is not null ? flags.AllowedCommonName
            : files.AllowedHostnames.Count > 0 ? flags.AllowedHostname
            : files.RevocationsPath is not null ? flags.Revocations
            : null;
        Require(files.TrustedCaPath is not null || check is null, check ?? "",
            $"--{flags.TrustedCa} as well, to specify the certificate authority", "none");
        Require(files.AllowedHostnames.All(host => Uri.CheckHostName(host) is not UriHostNameType.Unknown),
            flags.AllowedHostname, "host names or IP addresses", string.Join(',', files.AllowedHostnames));
        Require(files.ClientCertificatePath is null == files.ClientKeyPath is null, flags.ClientCertificate,
            $"a certificate and its --{flags.ClientKey}", "only one of them");
        Require(!flags.IsOfPeers || files is not { IsSelfSigned: true, CertificatePath: null, TrustedCaPath: not null },
            flags.Auto, $"no --{flags.TrustedCa}, which rejects self-signed peers", "one");
    }

    /// <summary>
    /// Refuses a minimum of TLS 1.3 if it leaves the clients, or the other members, without a port that works.
    /// </summary>
    /// <exception cref="ArgumentException">The node could not serve without TLS 1.3.</exception>
    public static void RequireServiceWithoutTls13(ServerOptions options)
    {
        var hasPeers = options.InitialCluster.Count > 1 || options.JoinUrls.Count > 0;
        var isUnreachable = NeedTls13([.. options.ListenClientUrls, .. options.ClientPort.HttpUrls], options.ClientTls)
            || (hasPeers && NeedTls13(options.ListenPeerUrls, options.PeerTls));
        Require(!isUnreachable, "tls-min-version", "TLS1.2, the newest that .NET serves on macOS", "TLS1.3");

#pragma warning disable CA5398 // This compares the operator's choice, and selects no version.
        static bool NeedTls13(IReadOnlyList<Uri> urls, TlsFiles files) =>
            files.Versions == SslProtocols.Tls13 && urls.All(SocketUrl.IsSecure);
#pragma warning restore CA5398
    }

    private static TlsFiles Resolve(TlsFiles files, TlsFlags flags)
    {
        return files with
        {
            CertificatePath = PathOf(flags.Certificate, files.CertificatePath),
            KeyPath = PathOf(flags.Key, files.KeyPath),
            TrustedCaPath = PathOf(flags.TrustedCa, files.TrustedCaPath),
        };

        static string? PathOf(string flag, string? text) =>
            text is null ? null : UserInputPath.ResolveOption($"--{flag}", text);
    }

    private static void RequireCertificate(string option, IReadOnlyList<Uri> urls, TlsFiles files, TlsFlags flags)
    {
        foreach (var url in urls.Where(SocketUrl.IsSecure))
        {
            Require(files.CertificatePath is not null || files.IsSelfSigned, option,
                $"--{flags.Certificate} and --{flags.Key} for an https:// URL", $"\"{url}\" without them");
        }
    }

    private static void ValidateCluster(ServerOptions options)
    {
        const string Option = "initial-cluster";
        var members = options.InitialCluster;
        Require(members.Count > 0, Option, "at least one name=URL pair", "none");
        Require(members.Count <= ServerLimits.MembersMax, Option,
            $"at most {ServerLimits.MembersMax} members", $"{members.Count}");
        foreach (var member in members)
        {
            Require(member.Name.Length > 0 && member.Name.All(MemberName.IsCharacter), Option,
                $"names of {MemberName.Characters}", $"\"{member.Name}\"");
            ValidateUrls(Option, [member.PeerUrl], mayBeAnyPort: members.Count == 1);
        }

        Require(ScopeName.IsValid(options.ClusterScope), "cluster-scope", ScopeName.Expected,
            $"\"{options.ClusterScope}\"");
        RequireUnique(Option, "different names", members.Select(member => member.Name));
        RequireUnique(Option, "different peer URLs",
            members.Select(member => member.PeerUrl)
                .Select(url => SocketUrl.IsUnix(url) ? SocketUrl.PathOf(url) : $"{url.Host}:{url.Port}"),
            isOneMember: members.Count == 1);
        RequireUnique(Option, "names with different node ids (rename one)",
            members.Select(member =>
                ServerIdentity.NodeId(options.InitialClusterToken, member.Name).ToString("x16", null)));
        Require(members.Any(member => member.Name == options.Name), Option,
            $"a member named \"{options.Name}\" (the option name)",
            $"\"{string.Join("\", \"", members.Select(member => member.Name))}\"");
    }

    private static void ValidateJoin(ServerOptions options)
    {
        if (options.JoinUrls.Count == 0)
        {
            return;
        }

        // Embedded members may be served under a path prefix.
        ValidateUrls("join", options.JoinUrls, mayBeAnyPort: false, mayHavePath: options.IsEmbedded);
        Require(options.InitialCluster.Count == 1, "join",
            "no other node in initial-cluster: a joining node gets the members from the cluster",
            $"{options.InitialCluster.Count} members there");
        ValidateUrls("initial-advertise-peer-urls", [options.InitialCluster[0].PeerUrl], mayBeAnyPort: false);
    }

    private static void ValidateHistory(ServerOptions options)
    {
        const string Option = "auto-compaction-retention";
        var age = options.Node.HistoryAge;
        var revisions = options.Node.HistoryRevisions;
        Require(age is null || age > TimeSpan.Zero, Option, "more than 0, or none", $"{age}");
        Require(revisions is null or > 0, Option, "more than 0, or none", $"{revisions}");
        Require(
            age is null || revisions is null, Option, "a time or a number of revisions", $"{age} and {revisions}");
        Require(
            options.Node.HistoryBytesMax is 0 or >= Node.MemoryShares.HistoryBytesMin, "history-bytes",
            "at least 4 MiB, or 0 for no limit", $"{options.Node.HistoryBytesMax}");
    }

    private static void ValidateTimes(ServerOptions options)
    {
        var tick = ServerLimits.TickInterval;
        Require(options.HeartbeatInterval >= tick, "heartbeat-interval",
            $"at least {tick.TotalMilliseconds} ms", $"{options.HeartbeatInterval.TotalMilliseconds} ms");
        Require(options.ElectionTimeout >= options.HeartbeatInterval * 5, "election-timeout",
            $"at least 5 times heartbeat-interval ({options.HeartbeatInterval.TotalMilliseconds * 5} ms)",
            $"{options.ElectionTimeout.TotalMilliseconds} ms");
        Require(options.ElectionTimeout <= ServerLimits.ElectionTimeoutMax, "election-timeout",
            $"at most {ServerLimits.ElectionTimeoutMax.TotalMilliseconds} ms",
            $"{options.ElectionTimeout.TotalMilliseconds} ms");
        Require(options.RequestTimeout > TimeSpan.Zero && options.RequestTimeout <= ServerLimits.RequestTimeoutMax,
            "request-timeout", $"more than 0 and at most {ServerLimits.RequestTimeoutMax.TotalSeconds} s",
            $"{options.RequestTimeout.TotalSeconds} s");
    }

    private static void ValidateUrls(
        string option, IReadOnlyList<Uri> urls, bool mayBeAnyPort, bool mayBeNone = false, bool mayHavePath = false)
    {
        Require(urls.Count > 0 || mayBeNone, option, "at least one URL", "none");
        foreach (var url in urls.Where(url => !url.IsAbsoluteUri || !SocketUrl.IsUnix(url) || option == "join"))
        {
            const string Expected = "a URL like http://127.0.0.1:2379";
            Require(url.IsAbsoluteUri, option, Expected, $"\"{url}\"");
            Require(url.Scheme == Uri.UriSchemeHttp || url.Scheme == Uri.UriSchemeHttps, option,
                $"{Expected} or https://…", $"\"{url}\"");
            Require(url.Query.Length == 0 && url.UserInfo.Length == 0 && (mayHavePath || url.AbsolutePath is "/"),
                option, $"{Expected}, without {(mayHavePath ? "" : "path, ")}query or user", $"\"{url}\"");
            Require(mayBeAnyPort || url.Port > 0, option, $"{Expected}, with a port other than 0", $"\"{url}\"");
        }
    }

    private static void RefuseClearText(string option, IReadOnlyList<Uri> urls)
    {
        foreach (var url in urls)
        {
            Require(url.Scheme == Uri.UriSchemeHttps || IsLoopback(url), option,
                "an https:// URL or a loopback address, because clear text would let anyone on the network read and "
                + "write; use https:// with a certificate, or set --allow-insecure when the network is trusted",
                $"\"{url}\"");
        }
    }

    private static void RefuseUncheckedPeers(ServerOptions options)
    {
        foreach (var url in options.ListenPeerUrls)
        {
            Require(options.PeerTls.TrustedCaPath is not null || IsLoopback(url), "listen-peer-urls",
                "--peer-trusted-ca-file or a loopback address, because anyone on the network could otherwise act as a "
                + "peer, and read and write; set --allow-insecure when the network is trusted",
                $"\"{url}\"");
        }
    }

    private static void RequireUnique(
        string option, string expected, IEnumerable<string> values, bool isOneMember = false)
    {
        var twice = isOneMember
            ? null
            : values.GroupBy(value => value, StringComparer.OrdinalIgnoreCase)
                .FirstOrDefault(group => group.Count() > 1);
        Require(twice is null, option, expected, $"\"{twice?.Key}\" twice");
    }

    public static void Require(bool holds, string option, string expected, string found)
    {
        if (!holds)
        {
            throw new ArgumentException($"--{option}: expected {expected}, found {UserInputText.Escape(found)}.");
        }
    }
}
