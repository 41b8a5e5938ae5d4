using System.Text.Json;
using Kvorum.Commands;
using Kvorum.Commands.Serve;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Settings;

/// <summary>'kvorum config' shows what 'serve' would use, without secrets and without writing anything.</summary>
[Trait("Campaign", "sample")]
public sealed class ConfigCommandTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    [Fact]
    public async Task Each_value_has_its_source_and_nothing_is_written()
    {
        var file = _directory.At("cluster.yaml");
        await File.WriteAllTextAsync(file, $"""
            data-dir: {_directory.At("data")}
            audit-log: {_directory.At("audit")}
            log-outputs: {_directory.At("log")}
            backup-dir: {_directory.At("backups")}
            auto-tls: true
            initial-cluster-token: "s3cret "
            nodes:
              n1:
                listen-peer-urls: http://127.0.0.1:1
            """);

        var settings = CommandFixture.Parse(await RunAsync("json")).GetProperty("settings");
        Assert.Equal(ServeSettingsTable.All.Select(one => one.Name), settings.EnumerateObject().Select(it => it.Name));
        Assert.Equal("n1 flag", Of("name"));
        Assert.Equal("(hidden) variable KVORUM_JOIN_PASSWORD", Of("join-password"));
        Assert.Equal($"true file '{file}'", Of("auto-tls"));
        Assert.Equal($"http://127.0.0.1:1 file '{file}', node n1", Of("listen-peer-urls"));
        Assert.Equal($"n1=http://127.0.0.1:1 derived '{file}'", Of("initial-cluster"));
        Assert.Equal("http://127.0.0.1:2379 derived", Of("advertise-client-urls"));
        Assert.Equal("100 default", Of("heartbeat-interval"));
        Assert.Equal(" default", Of("wal-dir"));
        Assert.Matches(@"\njoin-password +\(hidden\) +variable KVORUM_JOIN_PASSWORD\n", await RunAsync("table"));
        Assert.StartsWith("name, n1, flag\n", await RunAsync("simple"));
        Assert.Equal([file], Directory.GetFileSystemEntries(_directory.Path));

        string Of(string name) =>
            string.Join(' ', settings.GetProperty(name).EnumerateObject().Select(field => field.Value.ToString()));

        async Task<string> RunAsync(string format)
        {
            using var config = KvorumProcess.Start(
                KvorumProcess.Binary, ["config", "-name", "n1", "-o", format],
                new Dictionary<string, string> { ["KVORUM_CONFIG_FILE"] = file, ["KVORUM_JOIN_PASSWORD"] = "s3cret" });
            Assert.True(await config.WaitForExitAsync(Wait.Usual) == 0, config.Errors);
            Assert.DoesNotContain("s3cret", config.Output + config.Errors);
            return config.Output;
        }
    }

    [Fact]
    public async Task A_refusal_is_a_document_too()
    {
        using var config = await KvorumProcess.RunAsync(["config", "--archive", "none", "-o", "json"]);

        Assert.StartsWith("--archive: expected a directory", config.Errors);
        using var document = JsonDocument.Parse(config.Output);
        Assert.Equal(config.Errors.Trim(), document.RootElement.GetProperty("error").GetString());
    }

    [Theory]
    [InlineData("mirror", "redis://:s3,c:ret@127.0.0.1:1/2?prefix=@", "redis://:(hidden)@127.0.0.1:1/2?prefix=@")]
    [InlineData("mirror", "redis://ada:s3cret@127.0.0.1", "redis://ada:(hidden)@127.0.0.1")]
    [InlineData("mirror", "redis://127.0.0.1:1?prefix=a@b", "redis://127.0.0.1:1?prefix=a@b")]
    [InlineData("auth-token", "jwt,priv-key=KEY,sign-method=HS256", "jwt,priv-key=(hidden),sign-method=HS256")]
    [InlineData("initial-cluster-token", "s3cret", "(hidden)")]
    public void Secrets_are_hidden(string name, string text, string expected)
    {
        File.WriteAllText(_directory.At("key"), new string('k', 32));
        Assert.Equal(expected, Read((name, text.Replace("KEY", _directory.At("key"))))[name]);
    }

    [Theory]
    [InlineData("s3cret")]
    [InlineData("s3cret/base64+")]
    [InlineData("s3cret\"")]
    public void A_secret_in_place_of_its_file_is_not_repeated(string secret)
    {
        var token = $"jwt,sign-method=HS256,priv-key={secret}";
        var error = Assert.Throws<UsageException>(() => Read(("auth-token", token)));
        Assert.Contains("priv-key=", error.Message);
        Assert.DoesNotContain("s3cret", error.Message);
    }

    [Theory]
    [InlineData("listen-client-urls", "http://0.0.0.0:2379", "--allow-insecure")]
    [InlineData("peer-trusted-ca-file", "/nonexistent/ca.crt", "--peer-trusted-ca-file")]
    [InlineData("auth-token", "jwt,sign-method=HS256", "priv-key= is missing")]
    [InlineData("backup-keep", "3", "--backup-dir")]
    public void What_a_start_would_refuse_is_refused(string name, string text, string expected) =>
        Assert.Contains(expected, Assert.Throws<UsageException>(() => Read((name, text))).Message);

    [Fact]
    public void Under_the_name_etcd_it_shows_that_mode()
    {
        Assert.Equal(["config", "--as-etcd"], EtcdCommandLine.Translate(["config"], isNamedEtcd: true, _ => null));
        var values = Read((EtcdCommandLine.AsEtcd, "true"));
        Assert.Equal("true json 0", $"{values["allow-insecure"]} {values["log-format"]} "
            + values["auto-compaction-retention"]);
    }

    public void Dispose() => _directory.Dispose();

    private static Dictionary<string, string?> Read((string Name, string Text) flag)
    {
        var (settings, given) = ServeSettingsReader.ReadWithSources(
            new Dictionary<string, string> { [flag.Name] = flag.Text }, new Dictionary<string, string>(), []);
        return EffectiveSettings.Of(settings, given).ToDictionary(one => one.Name, one => one.Value);
    }
}
