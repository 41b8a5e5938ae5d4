using System.CommandLine;
using System.Net.Security;
using System.Text.RegularExpressions;
using Kvorum.Commands;
using Kvorum.Commands.Serve;
using Kvorum.Server;
using Kvorum.Server.Documents;
using Kvorum.Server.Settings;

namespace Kvorum.SystemTests.Settings;

/// <summary>etcd's flags, file and variables, without a process.</summary>
public sealed class EtcdSettingsTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly List<string> _warnings = [];

    /// <summary>A row that says "honored" must change what the server or the log is given.</summary>
    [Fact]
    public void Started_as_etcd_a_node_moves_leadership_for_latency_only_on_request()
    {
        var asEtcd = new Dictionary<string, string> { [EtcdCommandLine.AsEtcd] = "true" };
        Assert.True(Read([]).ToServerOptions().Node.MovesLeaderForLatency);
        Assert.False(Read(new() { ["leader-latency-moves"] = "false" }).ToServerOptions().Node.MovesLeaderForLatency);
        Assert.False(Read(asEtcd).ToServerOptions().Node.MovesLeaderForLatency);
        Assert.True(
            Read(new(asEtcd) { ["leader-latency-moves"] = "true" }).ToServerOptions().Node.MovesLeaderForLatency);
    }

    [Fact]
    public void Every_honored_flag_reaches_the_server()
    {
        var values = new Dictionary<string, string>
        {
            ["URLS"] = "http://127.0.0.1:7",
            ["true|false"] = "true",
            ["TIME"] = "7s",
            ["MS"] = "700",
            ["enable-grpc-gateway"] = "false",
            ["heartbeat-interval"] = "70",
            ["initial-cluster"] = "default=http://127.0.0.1:2380,b=http://127.0.0.1:7",
            ["initial-cluster-state"] = "existing",
            ["auto-compaction-mode"] = "revision",
            ["max-request-bytes"] = "7000000",
            ["cipher-suites"] = "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305",
            ["tls-min-version"] = "TLS1.3",
            ["tls-max-version"] = "TLS1.2",
            ["log-level"] = "fatal",
            ["log-format"] = "json",
        };
        var plain = Describe(Read(new() { ["auto-compaction-retention"] = "1" }));
        Assert.Distinct(EtcdFlagTable.All.Select(flag => flag.Name));
        Assert.All(EtcdFlagTable.All.Where(flag => flag.Key != "config-file"), flag =>
        {
            var setting = ServeSettingsTable.Find(flag.Key);
            Assert.Equal(flag.Row.Treatment is Treatment.Honored, setting is not null);
            if (setting is not null)
            {
                var value = values.GetValueOrDefault(flag.Key) ?? values.GetValueOrDefault(setting.ValueName, "7");
                Assert.NotEqual(
                    plain, Describe(Read(new() { ["auto-compaction-retention"] = "1", [flag.Name] = value })));
            }
        });
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Every_flag_of_the_installed_etcd_is_in_the_table()
    {
        EtcdProcess.Require();
        using var etcd = KvorumProcess.Start("etcd", ["--help"], new Dictionary<string, string>());
        await etcd.WaitForExitAsync(Wait.Usual);
        var flags = Regex.Matches($"{etcd.Output}\n{etcd.Errors}", "^  --([a-z0-9-]+)", RegexOptions.Multiline);
        Assert.True(flags.Count > 60);
        Assert.All(flags, flag => Assert.NotNull(EtcdFlagTable.Find(flag.Groups[1].Value)));
    }

    [Theory]
    [InlineData("max-wals", "5", "warning", "--max-wals has no effect")]
    [InlineData("feature-gates", "InitialCorruptCheck=true", "warning", "has no effect")]
    [InlineData("enable-v2", "true", "warning", "There is no v2 API")]
    [InlineData("unsafe-no-fsync", "false", "nothing", "")]
    [InlineData("proxy", "off", "nothing", "")]
    [InlineData("discovery", "", "nothing", "")]
    [InlineData("unsafe-no-fsync", "T", "warning", "always synced")]
    [InlineData("experimental-peer-skip-client-san-verification", "false", "warning", "never checked")]
    [InlineData("proxy", "on", "error", "not supported unless it is off")]
    [InlineData("config", "a.yml", "error", "Obsolete")]
    [InlineData("name", "größe:1@a+b", "nothing", "")]
    [InlineData("name", "a/b", "error", "letters, digits")]
    [InlineData("name", "名名名名名名名名名名名名名名名名名名名名名名", "error", "64 bytes")]
    [InlineData("discovery-srv", "example.com", "error", "Use --initial-cluster")]
    [InlineData("discovery-user", "a", "warning", "no discovery")]
    [InlineData("compaction-batch-limit", "-1", "warning", "has no effect")]
    [InlineData("corrupt-check-time", "-1s", "warning", "has no effect")]
    [InlineData("pre-vote", "ture", "error", "true or false")]
    [InlineData("feature-gates", "FastLeaseKeepAlive=0,OfALaterRelease=true", "warning", "has no effect")]
    [InlineData("grpc-keepalive-interval", "30", "error", "a duration such as 5s")]
    [InlineData("watch-progress-notify-interval", "9000h", "error", "to 720h")]
    [InlineData("backend-batch-interval", "500us", "warning", "bbolt")]
    [InlineData("cipher-suites", "TLS_RSA_WITH_NULL_SHA", "error", "is unknown")]
    [InlineData("tls-min-version", "TLS1.1", "error", "TLS1.2 or TLS1.3")]
    [InlineData("listen-client-urls", "unix://", "error", "unix:///PATH")]
    public void A_flag_is_accepted_with_one_warning_or_refused(
        string name, string value, string result, string expected)
    {
        var error = Record.Exception(() => Read(new() { [name] = value }));
        Assert.Equal(result, error is UsageException ? "error" : _warnings is [_] ? "warning" : "nothing");
        Assert.Contains(expected, error?.Message ?? string.Concat(_warnings), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("-name a -name=b -pre-vote -wal-dir= -quota-backend-bytes -1 --cert-file=", true)]
    [InlineData("--name b --debug=false --quota-backend-bytes=-1 -log-outputs=default", false)]
    public void A_command_line_of_etcd_starts_a_node(string line, bool isNamedEtcd)
    {
        var (settings, errors) = Parse(EtcdCommandLine.Translate(line.Split(' '), isNamedEtcd, _ => null));
        Assert.Empty(errors);
        var options = settings.Server;
        Assert.Equal(("b", long.MaxValue, true), (options.Name, options.EngineBytesMax, options.AllowInsecure));
    }

    [Fact]
    public void Other_command_lines_keep_their_meaning()
    {
        Assert.All(
            (string[][])[[], ["--version"], ["-v"], ["--config", "a"], ["put", "-name", "-v"]],
            args => Assert.Equal(
                args, EtcdCommandLine.Translate(args, false, name => name == "ETCD_NAME" ? "a" : null)));
        Assert.Equal("serve", EtcdCommandLine.Translate([], false, _ => "set")[0]);
        Assert.NotEmpty(Parse(EtcdCommandLine.Translate(["--nmae", "a"], true, _ => null)).Errors);
        Assert.NotEmpty(Parse(EtcdCommandLine.Translate(["--name", "--data-dir=a"], true, _ => null)).Errors);
        Assert.NotEmpty(Parse(EtcdCommandLine.Translate(["--config", "a.yml"], true, _ => null)).Errors);
        var (settings, _) = Parse(EtcdCommandLine.Translate(["serve", "-name", "a"], false, _ => null));
        Assert.Equal(("a", false), (settings.Name, settings.Server.AllowInsecure));
    }

    [Fact]
    public void A_yaml_file_is_read_however_it_was_saved()
    {
        const string Yaml = """
            # A comment.
            name: 'n1'
            data-dir: größe
            wal-dir:
            discovery: ""
            proxy: 'off'
            watch-progress-notify-interval: 5000000000
            cipher-suites: [
              TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256
            ]
            client-transport-security: &tls
              cert-file: /c
              client-cert-auth: yes
              allowed-hostname:
                - a
                - b
            peer-transport-security: *tls
            socket-options:
            """;
        var path = _directory.At("etcd.conf.yml");
        Assert.All(SavedForms.Of(Yaml), saved =>
        {
            File.WriteAllBytes(path, saved);
            var settings = Read([], new() { ["ETCD_CONFIG_FILE"] = path, ["ETCD_NAME"] = "other" });
            Assert.Equal(("n1", "größe", null), (settings.Name, settings.DataDir, settings.Server.WalPath));
            Assert.Equal(TimeSpan.FromSeconds(5), settings.Server.WatchProgressInterval);
            Assert.Equal([TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256], settings.Server.PeerTls.CipherSuites);
            Assert.All([settings.Server.ClientTls, settings.Server.PeerTls], tls => Assert.Equal(
                ("/c", true, "ab"),
                (tls.CertificatePath, tls.DemandsCertificate, string.Concat(tls.AllowedHostnames))));
        });
        Assert.Empty(_warnings);
    }

    [Theory]
    [InlineData("nmae: a", "'nmae'")]
    [InlineData("client-transport-security:\n  name: a", "'client-transport-security.name'")]
    [InlineData("client-transport-security: true", "'client-transport-security'")]
    [InlineData("cert-file: a\nclient-transport-security: {cert-file: b}", "twice")]
    [InlineData("name: a\n\tdata-dir: b", "line ")]
    [InlineData("name: [[[a]]]", "list of strings")]
    [InlineData("name: *a", "after its anchor")]
    [InlineData("name: a\n---\nname: b", "one document")]
    [InlineData("ETCD_NAME=a", "lines such as")]
    [InlineData("# only a comment", "found nothing")]
    [InlineData("""{"peer-transport-security": {"auto-tls": "maybe"}}""", "--peer-auto-tls: expected true or false")]
    public void A_wrong_file_is_refused_with_the_cause(string content, string expected)
    {
        var path = _directory.At("etcd.conf.yml");
        File.WriteAllText(path, content);
        var error = Assert.Throws<UsageException>(() => Read(new() { ["config-file"] = path }));
        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
    }

    /// <summary>etcd 3.5.30 starts with each of these. The result equals that of the plain file beside it.</summary>
    [Theory]
    [InlineData("", "name: default", 1)]
    [InlineData("other: {a: [{b: 1}]}\nsnapshot: 1\nName: a", "name: a", 2)]
    [InlineData("name: a\nname: b\n---\nname: c", "name: b", 2)]
    [InlineData("{name: a}", "name: a", 0)]
    [InlineData("x: &x {name: a, snapshot-count: 0x10}\n<<: [*x]\nname: b", "name: b\nsnapshot-count: 16", 1)]
    [InlineData("log-outputs: [&o stdout, *o]\nforce-new-cluster: n", "log-outputs: stdout", 0)]
    [InlineData("quota-backend-bytes: 8.589934592e+09", "quota-backend-bytes: 8GiB", 0)]
    [InlineData("grpc-keepalive-interval: 7.2e+12", "grpc-keepalive-interval: 2h", 0)]
    [InlineData("max-request-bytes: 0\nmax-txn-ops: 0\nauth-token-ttl: 0\nbcrypt-cost: 99", "name: default", 4)]
    [InlineData("watch-progress-notify-interval: 5", "watch-progress-notify-interval: 100ms", 1)]
    [InlineData("heartbeat-interval: 5\nbackend-batch-limit: -1", "heartbeat-interval: 10", 2)]
    [InlineData("auto-compaction-mode: revision\nauto-compaction-retention: 1h", "name: default", 1)]
    [InlineData("initial-cluster: default=http://a:1,default=http://a:2", "initial-cluster: default=http://a:1", 1)]
    [InlineData("unsafe-no-fsync: yes", "name: default", 1)]
    [InlineData("client-transport-security: {client-cert-auth: true, auto-tls: false}", "name: default", 1)]
    [InlineData("peer-transport-security: {client-cert-auth: true, cert-file: }", "name: default", 1)]
    [InlineData("client-transport-security: {client-cert-auth: True, allowed-cn: [a]}", "name: default", 2)]
    [InlineData("cipher-suites: [\n  TLS_AES_128_GCM_SHA256\n]", "cipher-suites: TLS_AES_128_GCM_SHA256", 0)]
    public void In_the_place_of_etcd_its_files_work(string content, string plain, int warnings)
    {
        var path = _directory.At("etcd.conf.yml");
        var flags = new Dictionary<string, string> { ["config-file"] = path, [EtcdCommandLine.AsEtcd] = "true" };
        File.WriteAllText(path, plain);
        var expected = Describe(Read(flags));
        File.WriteAllText(path, content);
        Assert.Equal(expected, Describe(Read(flags)));
        Assert.Equal(warnings, _warnings.Count);
    }

    /// <summary>The result equals that of the plain value; null stands for the default.</summary>
    [Theory]
    [InlineData("bcrypt-cost", "99", null)]
    [InlineData("max-txn-ops", "0", null)]
    [InlineData("auth-token-ttl", "0", null)]
    [InlineData("heartbeat-interval", "5", "10")]
    [InlineData("grpc-keepalive-interval", "500ms", "1s")]
    [InlineData("grpc-keepalive-timeout", "-1s", null)]
    [InlineData("snapshot-count", "18446744073709551615", "9223372036854775807")]
    [InlineData("snapshot-catchup-entries", "200000000", "100000000")]
    [InlineData("auto-compaction-retention", "100000", "3660d")]
    [InlineData("log-level", "later", null)]
    [InlineData("log-format", "later", null)]
    [InlineData("tls-max-version", "TLS1.4", null)]
    [InlineData("cipher-suites", "TLS_LATER,TLS_AES_128_GCM_SHA256", "TLS_AES_128_GCM_SHA256")]
    [InlineData("cors", "https://a:443,http://b:8080", "http://b:8080")]
    [InlineData("auth-token", "jwt,later=s3cret,ttl=1m", "jwt,ttl=1m")]
    [InlineData("auth-token", "simple,ttl=1m", "simple")]
    public void A_harmless_value_for_etcd_only_warns_in_every_source(string name, string value, string? plain)
    {
        var path = _directory.At("etcd.conf.yml");
        File.WriteAllText(path, $"{name}: '{value}'");
        var asEtcd = new Dictionary<string, string> { [EtcdCommandLine.AsEtcd] = "true" };
        var expected = Describe(Read(new(asEtcd) { [name] = plain ?? "" }));

        Assert.Equal(expected, Describe(Read(new(asEtcd) { [name] = value })));
        Assert.Equal(expected, Describe(Read(asEtcd, new() { [EtcdFlagTable.Find(name)!.Variable] = value })));
        Assert.Equal(expected, Describe(Read(new(asEtcd) { ["config-file"] = path })));
        Assert.Equal(3, _warnings.Count);
        Assert.DoesNotContain("s3cret", string.Concat(_warnings), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("cipher-suites", "TLS_LATER")]
    [InlineData("tls-min-version", "TLS1.4")]
    [InlineData("auto-compaction-mode", "later")]
    [InlineData("auto-compaction-retention", "soon")]
    [InlineData("leader-priority", "101")]
    public void In_the_place_of_etcd_an_unsafe_value_or_a_wrong_flag_of_kvorum_is_refused(string name, string value) =>
        Assert.Throws<UsageException>(() => Read(new() { [EtcdCommandLine.AsEtcd] = "true", [name] = value }));

    [Theory]
    [InlineData("listen-client-urls", "unix:/run/a.sock", "unix:///run/a.sock")]
    [InlineData("advertise-client-urls", "unixs:a.sock", "unixs://a.sock")]
    [InlineData("log-outputs", "file:///var/log/a%20b", "/var/log/a b")]
    public void Other_spellings_of_etcd_mean_the_same(string name, string value, string plain) =>
        Assert.Equal(Describe(Read(new() { [name] = plain })), Describe(Read(new() { [name] = value })));

    [Fact]
    public void A_restriction_in_the_file_of_etcd_is_never_ignored()
    {
        var path = _directory.At("etcd.conf.yml");
        File.WriteAllText(path, "client-transport-security: {cert-file: /c, allowed-cn: [a, b]}");
        Assert.Equal("a,b", Read([], new() { ["ETCD_CONFIG_FILE"] = path }).Server.ClientTls.AllowedCommonName);
        File.WriteAllText(path, "client-transport-security: [allowed-cn]");
        Assert.Throws<UsageException>(() => Read([], new() { ["ETCD_CONFIG_FILE"] = path }));
    }

    [Fact]
    public void Variables_of_etcd_rank_lowest_and_in_its_place_the_file_ranks_highest()
    {
        var path = _directory.At("settings.yml");
        File.WriteAllText(path, "election-timeout: 2001\nsnapshot-count: 1");
        var flags = new Dictionary<string, string> { ["config-file"] = path, ["snapshot-count"] = "2" };
        var options = Read(flags, new()
        {
            ["ETCD_ELECTION_TIMEOUT"] = "2002",
            ["ETCD_HEARTBEAT_INTERVAL"] = "\"102\"\r",
            ["ETCD_EXPERIMENTAL_SNAPSHOT_CATCHUP_ENTRIES"] = "5",
            ["KVORUM_TRAILING_ENTRIES"] = "6",
            ["ETCD_NMAE"] = "a",
        }).Server;
        Assert.Equal((2001, 102), (options.ElectionTimeout.TotalMilliseconds, options.HeartbeatInterval.Milliseconds));
        Assert.Equal((6UL, 2), (options.Node.TrailingEntries, options.Node.SnapshotEntries));
        Assert.Contains("ETCD_NMAE", Assert.Single(_warnings), StringComparison.Ordinal);
        Assert.Equal(1, Read(new(flags) { [EtcdCommandLine.AsEtcd] = "true" }).Server.Node.SnapshotEntries);
        Assert.Throws<UsageException>(() => Read([], new() { ["ETCD_DISCOVERY_SRV"] = "a" }));
    }

    [Theory]
    [InlineData("data-dir: in-file", "in-file")]
    [InlineData("name: a", "a.kvorum")]
    public void In_the_place_of_etcd_a_file_alone_says_where_the_data_is(string content, string expected)
    {
        var path = _directory.At("etcd.conf.yml");
        File.WriteAllText(path, content);
        var settings = Read(
            new() { [EtcdCommandLine.AsEtcd] = "true", ["data-dir"] = "flag" },
            new() { ["ETCD_CONFIG_FILE"] = path, ["ETCD_DATA_DIR"] = "variable" });
        Assert.Equal(expected, settings.DataDir);
    }

    [Fact]
    public void Variables_of_etcd_never_move_a_node_away_from_its_data()
    {
        // The default directory is relative, so the test's own name keeps it apart.
        var name = $"node-{Guid.NewGuid():N}";
        var (own, other) = ($"{name}.kvorum", _directory.At("other"));
        var flags = new Dictionary<string, string> { ["name"] = name };
        var variables = new Dictionary<string, string> { ["ETCD_DATA_DIR"] = other, ["ETCD_CLIENT_CERT_AUTH"] = "1" };
        var note = MemberMetadata.Initial(Read(flags).ToServerOptions(), snapshot: null);
        Assert.Equal(other, Read(flags, variables).DataDir);
        try
        {
            note.Save(Path.GetFullPath(own));
            var kept = Read(flags, variables);
            Assert.Equal((own, true), (kept.DataDir, kept.Server.ClientTls.DemandsCertificate));
            Assert.Contains("ETCD_DATA_DIR", Assert.Single(_warnings), StringComparison.Ordinal);
            Assert.Equal(
                note.Token, Read(flags, new() { ["ETCD_INITIAL_CLUSTER_TOKEN"] = "t" }).Server.InitialClusterToken);
            var neighbour = Read(flags, new()
            {
                ["ETCD_FORCE_NEW_CLUSTER"] = "true",
                ["ETCD_WAL_DIR"] = other,
                ["ETCD_INITIAL_CLUSTER"] = "etcd=http://127.0.0.1:7",
            });
            Assert.Equal((false, null), (neighbour.Server.ForcesNewCluster, neighbour.Server.WalPath));
            var named = Read(flags, new() { ["ETCD_FORCE_NEW_CLUSTER"] = "true", ["ETCD_DATA_DIR"] = own });
            Assert.True(named.Server.ForcesNewCluster);
            note.Save(other);
            Assert.Contains("both", Assert.Throws<UsageException>(() => Read(flags, variables)).Message);
        }
        finally
        {
            Directory.Delete(own, recursive: true);
        }
    }

    public void Dispose() => _directory.Dispose();

    private static string Describe(ServeSettings settings) =>
        Describe((settings.ToServerOptions(), settings.LogOutputs, settings.LogFormat, settings.LogLevel));

    /// <summary>A record prints neither its internal properties nor the items of its lists.</summary>
    private static string Describe(object? value) => value switch
    {
        System.Runtime.CompilerServices.ITuple tuple =>
            Describe(Enumerable.Range(0, tuple.Length).Select(i => tuple[i])),
        System.Collections.IEnumerable items and not string => string.Join(';', items.Cast<object>().Select(Describe)),
        ServerOptions or TlsFiles or ClientPortOptions or AuthOptions => Describe(value.GetType()
            .GetFields(System.Reflection.BindingFlags.Instance | System.Reflection.BindingFlags.NonPublic)
            .Select(field => field.GetValue(value))),
        _ => $"{value}",
    };

    private (ServeSettings Settings, IEnumerable<string> Errors) Parse(string[] args)
    {
        var command = new Command("serve");
        var options = new SettingOptions(command, _ => true);
        var parsed = command.Parse(args[1..]);
        return parsed.Errors.Count > 0
            ? (new(), parsed.Errors.Select(error => error.Message))
            : (options.Read(parsed, _warnings, readsEtcdVariables: false), []);
    }

    private ServeSettings Read(Dictionary<string, string> flags, Dictionary<string, string>? environment = null) =>
        ServeSettingsReader.Read(flags, environment ?? [], _warnings);
}
