using Kvorum.Commands.Serve;
using Kvorum.Server;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Lab;
using Microsoft.Extensions.Logging;

namespace Kvorum.Commands.Tests.Settings;

/// <summary>Settings of 'serve' without a process: sources, precedence, and what a wrong value is told.</summary>
public sealed class ServeSettingsTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly List<string> _warnings = [];

    [Fact]
    public void Without_anything_given_the_defaults_form_a_cluster_of_one()
    {
        var settings = Read();
        Assert.Equal("default", settings.Name);
        Assert.Equal("default.kvorum", settings.DataDir);
        Assert.Equal(settings.Server.ListenClientUrls, settings.Server.AdvertiseClientUrls);
        Assert.Equal("default", Assert.Single(settings.Server.InitialCluster).Name);
        Assert.Equal(settings.Server.ListenPeerUrls[0], settings.Server.InitialCluster[0].PeerUrl);
    }

    [Theory]
    [InlineData("east", "initial-advertise-peer-urls", "http://a:1", true)]
    [InlineData("east", "listen-peer-urls", "https://a:1", true)]
    [InlineData("n1", "initial-advertise-peer-urls", "https://a:1", true)]
    [InlineData("n1", "initial-advertise-peer-urls", "http://c:2", true)]
    [InlineData("n1", "listen-peer-urls", "http://0.0.0.0:1", false)]
    [InlineData("east", "initial-advertise-peer-urls", "http://c:2", false)]
    public void Only_a_node_with_data_may_keep_its_former_entry_in_the_initial_cluster(
        string name, string flag, string url, bool starts)
    {
        var path = Directory.CreateDirectory(_directory.At("n1")).FullName;
        var flags = Flags(
            ("name", name), ("data-dir", path), (flag, url), ("initial-cluster", "n1=http://a:1,n2=http://b:1"));
        Assert.Throws<UsageException>(() => Read(flags));

        File.WriteAllText(Path.Combine(path, "identity"), "");
        if (starts)
        {
            Assert.Equal([new(name, new(url)), new("n2", new("http://b:1"))], Read(flags).Server.InitialCluster);
        }
        else
        {
            Assert.Throws<UsageException>(() => Read(flags));
        }
    }

    [Fact]
    public void Backup_settings_reach_the_server_and_the_interval_needs_a_unit()
    {
        var settings = Read(Flags(("backup-dir", "'/mnt/b'\r"), ("backup-interval", "1h30m"), ("backup-keep", "7")));
        Assert.Equal(new("/mnt/b", TimeSpan.FromMinutes(90), 7), BackupSettings.Of(settings.ToServerOptions()));
        Assert.Throws<UsageException>(() => Read(Flags(("backup-dir", "b"), ("backup-interval", "60"))));
    }

    [Fact]
    public void Flags_win_over_environment_over_file_over_defaults()
    {
        var file = WriteFile("""{"election-timeout": 2001, "heartbeat-interval": 101, "request-timeout": 3001}""");
        var settings = Read(
            Flags(("config-file", file), ("election-timeout", "2003")),
            Flags(("KVORUM_ELECTION_TIMEOUT", "2002"), ("KVORUM_HEARTBEAT_INTERVAL", "102")));
        Assert.Equal(2003, settings.Server.ElectionTimeout.TotalMilliseconds);
        Assert.Equal(102, settings.Server.HeartbeatInterval.TotalMilliseconds);
        Assert.Equal(3001, settings.Server.RequestTimeout.TotalMilliseconds);
        Assert.Equal(10_000UL, settings.Server.Node.TrailingEntries);
    }

    [Fact]
    public void The_file_may_be_named_by_the_environment_and_hold_lists_numbers_and_booleans()
    {
        var file = WriteFile(
            """
            {
              "listen-client-urls": ["http://127.0.0.1:1", "http://127.0.0.1:2"],
              "snapshot-log-bytes": 65536,
              "allow-insecure": true,
              "log-level": "warn"
            }
            """);
        var settings = Read(Flags(), Flags(("KVORUM_CONFIG_FILE", file)));
        Assert.Equal([1, 2], settings.Server.ListenClientUrls.Select(url => url.Port));
        Assert.Equal(65536, settings.Server.Node.SnapshotLogBytes);
        Assert.True(settings.Server.AllowInsecure);
        Assert.Equal(LogLevel.Warning, settings.LogLevel);
    }

    [Theory]
    [InlineData("name", "a b", "letters, digits")]
    [InlineData("listen-client-urls", "ftp://127.0.0.1:1", "http://HOST:PORT or https://HOST:PORT")]
    [InlineData("cert-file", "", "a file, not empty")]
    [InlineData("peer-client-cert-auth", "yes", "true or false")]
    [InlineData("listen-client-urls", "http://127.0.0.1", "has no port")]
    [InlineData("listen-client-urls", "http://127.0.0.1:1/path", "has a path")]
    [InlineData("listen-peer-urls", "127.0.0.1:1", "http://HOST:PORT")]
    [InlineData("listen-peer-urls", "", "comma-separated")]
    [InlineData("initial-cluster", "http://127.0.0.1:1", "has no name")]
    [InlineData("initial-cluster", "default=http://127.0.0.1:1,default=http://127.0.0.1:2", "appears twice")]
    [InlineData("initial-cluster", "other=http://127.0.0.1:2380", "a member named 'default'")]
    [InlineData("initial-cluster", "default=http://127.0.0.1:9", "--initial-advertise-peer-urls")]
    [InlineData("initial-cluster-state", "old", "new or existing")]
    [InlineData("election-timeout", "-1", "milliseconds from 50 to")]
    [InlineData("election-timeout", "200", "at least 5 times --heartbeat-interval")]
    [InlineData("request-timeout", "5h", "a duration such as")]
    [InlineData("snapshot-log-bytes", "64MB", "64MiB (powers of 1024) or 64000000")]
    [InlineData("snapshot-log-bytes", "99999999999999999999", "bytes from")]
    [InlineData("trailing-entries", "many", "a whole number from 0")]
    [InlineData("snapshot-bytes-per-second", "0", "bytes from 65536")]
    [InlineData("snapshot-bytes-per-second", "fast", "64MiB")]
    [InlineData("slow-sync-max", "0", "milliseconds from 10 to")]
    [InlineData("slow-sync-max", "long", "500ms or 5s")]
    [InlineData("quota-backend-bytes", "-", "bytes from 0")]
    [InlineData("quota-backend-bytes", "2 XB", "512KiB")]
    [InlineData("auto-compaction-mode", "hourly", "periodic or revision")]
    [InlineData("auto-compaction-retention", "", "30m or 1h30m")]
    [InlineData("auto-compaction-retention", "-1", "30m or 1h30m")]
    [InlineData("auto-compaction-retention", "1y", "30m or 1h30m")]
    [InlineData("auto-compaction-retention", "1h30", "30m or 1h30m")]
    [InlineData("auto-compaction-retention", "h", "30m or 1h30m")]
    [InlineData("auto-compaction-retention", "99999999", "at most 10 years")]
    [InlineData("allow-insecure", "yes", "true or false")]
    [InlineData("cluster-scope", "a b", "at most 63 ASCII characters, without spaces")]
    [InlineData("log-format", "xml", "text or json")]
    [InlineData("log-level", "loud", "trace, debug, info")]
    public void A_wrong_value_is_named_with_what_was_expected_and_found(string name, string text, string expected)
    {
        var error = Assert.Throws<UsageException>(() => Read(Flags((name, text))));
        Assert.StartsWith($"--{name}: expected ", error.Message, StringComparison.Ordinal);
        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
        Assert.Contains("found", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("redis://:secret@127.0.0.1/x")]
    [InlineData("redis://:secret@127.0.0.1:6379?prefx=")]
    [InlineData("redis://:p@ss/secret@127.0.0.1:6379/0")]
    [InlineData("redis://:p@ss?secret@127.0.0.1")]
    public void A_wrong_value_is_shown_without_its_password(string url)
    {
        var error = Assert.Throws<UsageException>(() => Read(Flags(("mirror", url))));
        Assert.Contains("found 'redis://…@127.0.0.1", error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void All_wrong_values_are_told_at_once_each_with_its_source()
    {
        var file = WriteFile("""{"log-format": "xml"}""");
        var error = Assert.Throws<UsageException>(() => Read(
            Flags(("config-file", file), ("name", "a b")), Flags(("KVORUM_ALLOW_INSECURE", "maybe"))));
        var lines = error.Message.Split(Environment.NewLine);
        Assert.Equal(3, lines.Length);
        Assert.Contains(lines, line => line.EndsWith("found 'a b' (from the command line)", StringComparison.Ordinal));
        Assert.Contains(
            lines, line => line.EndsWith("found 'maybe' (from environment KVORUM_ALLOW_INSECURE)", StringComparison.Ordinal));
        Assert.Contains(lines, line => line.EndsWith($"found 'xml' (from file '{file}')", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("""{"election-timeot": 1000}""", "'election-timeot'")]
    [InlineData("""{"--name": "n1"}""", "without leading dashes")]
    [InlineData("""{"name": "n1", "name": "n2"}""", "twice")]
    [InlineData("""{"name": {"first": "n1"}}""", "a string, number, boolean or list of strings")]
    [InlineData("""["name"]""", "expected a JSON object")]
    [InlineData("""{"name": """, "expected a JSON object")]
    public void A_wrong_file_is_refused(string content, string expected)
    {
        var file = WriteFile(content);
        var error = Assert.Throws<UsageException>(() => Read(Flags(("config-file", file))));
        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
        Assert.Contains(file, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void One_port_for_clients_and_peers_is_refused()
    {
        var flags = Flags(("listen-client-urls", "http://127.0.0.1:1"), ("listen-peer-urls", "http://127.0.0.1:1"));
        var refused = Assert.Throws<UsageException>(() => Read(flags));
        Assert.Contains("found http://127.0.0.1:1 in both", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_missing_file_is_named()
    {
        var error = Assert.Throws<UsageException>(() => Read(Flags(("config-file", "/nowhere/at-all.json"))));
        Assert.Contains("/nowhere/at-all.json", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void An_unknown_variable_is_a_warning_and_an_empty_one_is_not_set()
    {
        var settings = Read(Flags(), Flags(("KVORUM_NAMES", "n1"), ("KVORUM_NAME", ""), ("KVORUM_ENDPOINTS", "x")));
        Assert.Equal("default", settings.Name);
        Assert.Contains("KVORUM_NAMES", Assert.Single(_warnings), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("250", 250)]
    [InlineData("250ms", 250)]
    [InlineData("5s", 5_000)]
    [InlineData("1m", 60_000)]
    public void Durations_are_milliseconds_or_carry_a_unit(string text, double milliseconds) =>
        Assert.Equal(milliseconds, Read(Flags(("request-timeout", text))).Server.RequestTimeout.TotalMilliseconds);

    [Theory]
    [InlineData("0", null)]
    [InlineData("-1", long.MaxValue)]
    [InlineData("2147483648", 2_147_483_648L)]
    [InlineData("8GiB", 8L << 30)]
    public void The_backend_quota_has_the_same_meaning_as_in_etcd(string quota, long? bytes) =>
        Assert.Equal(bytes, Read(Flags(("quota-backend-bytes", quota))).ToServerOptions().EngineBytesMax);

    [Theory]
    [InlineData("periodic", "0", null, null)]
    [InlineData("periodic", "0s", null, null)]
    [InlineData("periodic", "8", 8 * 3_600_000L, null)]
    [InlineData("periodic", "1h30m", 5_400_000L, null)]
    [InlineData("periodic", "0.5h", 1_800_000L, null)]
    [InlineData("periodic", "250ms", 250L, null)]
    [InlineData("revision", "0", null, null)]
    [InlineData("revision", "1000", null, 1_000L)]
    public void The_compaction_retention_has_the_same_meaning_as_in_etcd(
        string mode, string retention, long? milliseconds, long? revisions)
    {
        var options = Read(Flags(("auto-compaction-mode", mode), ("auto-compaction-retention", retention)))
            .ToServerOptions();
        Assert.Equal(milliseconds, (long?)options.Node.HistoryAge?.TotalMilliseconds);
        Assert.Equal(revisions, options.Node.HistoryRevisions);
    }

    [Fact]
    public void A_duration_is_refused_as_the_retention_in_revision_mode()
    {
        var refused = Assert.Throws<UsageException>(() => Read(
            Flags(("auto-compaction-mode", "revision"), ("auto-compaction-retention", "1h"))));
        Assert.Contains("expected a whole number from 0", refused.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("0s", null)]
    [InlineData("-1s", null)]
    [InlineData("1ms", 1_000_000L)]
    public void Started_as_etcd_a_time_as_revisions_and_an_endless_token_only_warn(string retention, long? revisions)
    {
        var options = Read(Flags(
            (EtcdCommandLine.AsEtcd, "true"), ("auto-compaction-mode", "revision"),
            ("auto-compaction-retention", retention), ("auth-token-ttl", "999999999"))).ToServerOptions();

        Assert.Equal((revisions, true), (options.Node.HistoryRevisions, options.Node.KeepsAllHistory));
        Assert.Equal(TimeSpan.FromDays(3_660), options.Auth.TokenTtl);
        Assert.Equal(2, _warnings.Count);
    }

    [Fact]
    public void A_lab_is_there_only_when_asked_for_and_open_to_others_only_when_that_is_said()
    {
        Assert.Null(Read(Flags()).ToServerOptions().Feature<LabOptions>());
        Assert.Equal(new LabOptions(), Read(Flags(("lab", "true"))).ToServerOptions().Feature<LabOptions>());
        var open = Read(Flags(("lab", "true"), ("lab-remote", "true"))).ToServerOptions().Feature<LabOptions>();
        Assert.Equal(new LabOptions { IsOpenToRemote = true }, open);
        var refused = Assert.Throws<UsageException>(() => Read(Flags(("lab-remote", "true"))));
        Assert.Contains("--lab-remote: requires --lab", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Every_setting_reaches_the_server()
    {
        var options = Read(Flags(
            ("name", "n1"), ("data-dir", "/tmp/n1"), ("initial-cluster-token", "t"), ("snapshot-log-bytes", "1MiB"),
            ("trailing-entries", "7"), ("wal-segment-bytes", "128KiB"), ("allow-insecure", "true"),
            ("advertise-client-urls", "http://10.0.0.1:1"), ("cert-file", "/c"), ("key-file", "/k"),
            ("trusted-ca-file", "/ca"), ("client-cert-auth", "true"), ("peer-cert-file", "/pc"),
            ("peer-key-file", "/pk"), ("peer-trusted-ca-file", "/pca"), ("peer-client-cert-auth", "true"),
            ("peer-cert-allowed-cn", "peer"), ("cluster-scope", "prod"))).ToServerOptions();
        Assert.Equal("prod", options.ClusterScope);
        Assert.Equal("n1", options.Name);
        Assert.Equal("/tmp/n1", options.DataPath);
        Assert.Equal("t", options.InitialClusterToken);
        Assert.Equal(1 << 20, options.Node.SnapshotLogBytes);
        Assert.Equal(7UL, options.Node.TrailingEntries);
        Assert.Equal(128 << 10, options.Node.WalSegmentBytes);
        Assert.True(options.AllowInsecure);
        Assert.Equal("10.0.0.1", Assert.Single(options.AdvertiseClientUrls).Host);
        var files = new TlsFiles
        {
            CertificatePath = "/c",
            KeyPath = "/k",
            TrustedCaPath = "/ca",
            DemandsCertificate = true,
        };
        Assert.Equal(files, options.ClientTls);
        Assert.Equal(
            files with
            {
                CertificatePath = "/pc",
                KeyPath = "/pk",
                TrustedCaPath = "/pca",
                AllowedCommonName = "peer",
            },
            options.PeerTls);
    }

    [Theory]
    [InlineData(true, false, "volume")]
    [InlineData(true, true, "default")]
    [InlineData(false, false, "default")]
    public void The_default_directory_of_the_unit_or_image_gives_way_to_the_file_unless_it_holds_a_node(
        bool isMarked, bool holdsNode, string expected)
    {
        var path = Directory.CreateDirectory(_directory.At("default")).FullName;
        File.WriteAllText(Path.Combine(path, holdsNode ? "identity" : "lost+found"), "");
        var file = WriteFile($$"""{"data-dir": "{{_directory.At("volume").Replace('\\', '/')}}"}""");

        var settings = Read(
            Flags(("config-file", file)),
            Flags(("KVORUM_DATA_DIR", path), ("KVORUM_IMAGE_DATA_DIR", isMarked ? path : "")));

        Assert.Equal(expected, Path.GetFileName(settings.DataDir));
        Assert.Equal(holdsNode, _warnings.Exists(text => text.Contains("holds a node", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("n2", "initial-advertise-peer-urls", "http://127.0.0.1:3")]
    [InlineData("N2", "initial-advertise-peer-urls", "http://127.0.0.1:3")]
    [InlineData("n2", "initial-advertise-peer-urls", "https://127.0.0.1:3")]
    [InlineData("n2", "listen-peer-urls", "http://127.0.0.1:3")]
    public void A_restart_with_one_members_name_and_anothers_url_names_both(string name, string flag, string url)
    {
        File.WriteAllText(_directory.At("identity"), "");
        var flags = Flags(
            ("name", name), (flag, url), ("data-dir", _directory.Path),
            ("initial-cluster", "n1=http://127.0.0.1:1,n2=http://127.0.0.1:2,n3=http://127.0.0.1:3"));

        var refusal = Assert.Throws<UsageException>(() => Read(flags));

        Assert.Contains(
            "the name of 'n2' and the URL of 'n3' (http://127.0.0.1:3)", refusal.Message, StringComparison.Ordinal);
        Assert.Equal("n9", Read(new(flags) { ["name"] = "n9" }).Server.InitialCluster[2].Name);
        Assert.Equal("n2", Read(new(flags) { ["name"] = "n2", [flag] = $"{url},http://127.0.0.1:2" }).Name);
    }

    public void Dispose() => _directory.Dispose();

    private static Dictionary<string, string> Flags(params (string Name, string Text)[] given) =>
        given.ToDictionary(pair => pair.Name, pair => pair.Text);

    private ServeSettings Read(Dictionary<string, string>? flags = null, Dictionary<string, string>? environment = null) =>
        ServeSettingsReader.Read(flags ?? [], environment ?? [], _warnings);

    private string WriteFile(string content)
    {
        var path = _directory.At("settings.json");
        File.WriteAllText(path, content);
        return path;
    }
}
