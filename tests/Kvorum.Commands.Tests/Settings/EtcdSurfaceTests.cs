using System.Text.RegularExpressions;
using Kvorum.Commands.Serve;
using Kvorum.Server.Hosting;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Commands.Tests.Settings;

/// <summary>Each flag and metric family of a real etcd 3.5 is supported, or listed in the manual.</summary>
[Trait("Campaign", "sample")]
public sealed class EtcdSurfaceTests : IDisposable
{
    /// <summary>The limits of Go's integer types and durations, and the values around zero.</summary>
    private static readonly string[] Extremes =
    [
        $"{long.MinValue}", "-1", "0", "1", $"{int.MaxValue}", $"{uint.MaxValue}", $"{long.MaxValue}",
        $"{ulong.MaxValue}", "-2562047h", "0s", "1ns", "1ms", "2562047h",
    ];

    private readonly TemporaryDirectory _directory = new();
    private readonly HttpClient _http = new();
    private readonly int _port = FreePorts.Block(2);

    private string ClientUrl => $"http://127.0.0.1:{_port}";

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Every_flag_is_in_the_table() =>
        Assert.All(await FlagsAsync(), flag => Assert.NotNull(EtcdFlagTable.Find(flag.Name)));

    [Fact]
    public async Task An_extreme_number_is_refused_only_if_etcd_refuses_it_too()
    {
        var numeric = (await FlagsAsync()).Where(flag => flag.IsNumeric).Select(flag => flag.Name).ToList();
        Assert.Contains("auth-token-ttl", numeric);
        Assert.True(await EtcdStartsAsync("name=default"));
        string[] prefixes =
        [
            .. numeric, "auto-compaction-mode=revision auto-compaction-retention",
            "heartbeat-interval=1 election-timeout", "election-timeout=50000 heartbeat-interval",
        ];

        List<string> surprises = [];
        foreach (var line in prefixes.SelectMany(_ => Extremes, (prefix, value) => $"{prefix}={value}"))
        {
            try
            {
                _ = Validated(line);
            }
            catch (UsageException refusal)
            {
                if (await EtcdStartsAsync(line))
                {
                    surprises.Add($"{line}: {refusal.Message}");
                }
            }
        }

        Assert.True(surprises.Count == 0, string.Join('\n', surprises));
    }

    [Fact]
    public async Task Every_metric_family_has_etcds_type_and_labels_or_is_listed_as_absent()
    {
        using var etcd = await EtcdProcess.StartVersionAsync("3.5", "--metrics=extensive");
        await using var node = await KvorumServer.StartAsync(
            Validated("request-timeout=30s"), NullLoggerFactory.Instance, Cancel);
        var theirs = await FamiliesAsync(etcd.ClientUrl);
        var ours = await FamiliesAsync(ClientUrl);
        var section = Repository.Read("docs/metrics.md").Split("### Absent families")[1];
        var absent = Regex.Matches(section, @"^\| (`[^|]+)\|", RegexOptions.Multiline)
            .SelectMany(row => Regex.Matches(row.Groups[1].Value, "`(.+?)`"))
            .Select(name => new Regex($"^{name.Groups[1].Value.Replace("…", ".+", StringComparison.Ordinal)}$"))
            .ToList();

        Assert.InRange(theirs.Count, 100, 200);
        Assert.DoesNotContain(ours.Keys, IsListed);
        Assert.All(
            theirs.Where(family => !IsListed(family.Key)),
            family => Assert.Equal(family.Value, ours.GetValueOrDefault(family.Key)));

        bool IsListed(string name) => absent.Exists(pattern => pattern.IsMatch(name));
    }

    public void Dispose()
    {
        _http.Dispose();
        _directory.Dispose();
    }

    /// <summary>Reads etcd's help, in which a numeric flag's default is a number or a constant of Go.</summary>
    private static async Task<List<(string Name, bool IsNumeric)>> FlagsAsync()
    {
        using var etcd = StartEtcd(["--help"]);
        await etcd.WaitForExitAsync(Wait.Usual);
        var flags = Regex.Matches(
            $"{etcd.Output}\n{etcd.Errors}", @"^  --([a-z0-9-]+)( '?(\d|math\.))?", RegexOptions.Multiline);
        Assert.InRange(flags.Count, 100, 200);
        return [.. flags.Select(flag => (flag.Groups[1].Value, flag.Groups[2].Success))];
    }

    private static KvorumProcess StartEtcd(string[] arguments) =>
        KvorumProcess.Start(Tool.OfEtcd35("etcd"), arguments, new Dictionary<string, string>());

    private async Task<bool> EtcdStartsAsync(string line)
    {
        using var etcd = StartEtcd([.. FlagsOf(line).Select(flag => $"--{flag.Key}={flag.Value}")]);
        await Wait.UntilAsync($"etcd to start or refuse {line}", Wait.Usual, () => etcd.HasExited || IsReady());
        return IsReady();

        bool IsReady() => etcd.Errors.Contains("ready to serve client requests", StringComparison.Ordinal);
    }

    /// <summary>Runs every check of 'kvorum config' on the flags of a node that is started as etcd.</summary>
    private ServerOptions Validated(string line)
    {
        var flags = FlagsOf(line);
        flags[EtcdCommandLine.AsEtcd] = "true";
        var (settings, given) = ServeSettingsReader.ReadWithSources(flags, new Dictionary<string, string>(), []);
        _ = EffectiveSettings.Of(settings, given);
        return settings.ToServerOptions();
    }

    private Dictionary<string, string> FlagsOf(string line) =>
        new(line.Split(' ').Select(flag => flag.Split('=')).ToDictionary(flag => flag[0], flag => flag[1]))
        {
            ["data-dir"] = _directory.At($"{Guid.NewGuid():N}"),
            ["listen-client-urls"] = ClientUrl,
            ["advertise-client-urls"] = ClientUrl,
            ["listen-peer-urls"] = $"http://127.0.0.1:{_port + 1}",
        };

    /// <summary>Returns each family's type and label names. Some families appear only after a request.</summary>
    private async Task<Dictionary<string, string>> FamiliesAsync(string url)
    {
        using var put = new StringContent("""{"key":"YQ=="}""");
        using var response = await _http.PostAsync(new Uri($"{url}/v3/kv/put"), put, Cancel);
        response.EnsureSuccessStatusCode();
        var page = await _http.GetStringAsync(new Uri($"{url}/metrics"), Cancel);
        return Regex.Matches(page, @"^# TYPE (\S+) (\S+)\n([^#].*)?", RegexOptions.Multiline).ToDictionary(
            family => family.Groups[1].Value,
            family => $"{family.Groups[2]} {string.Join(',', LabelsOf(family.Groups[3].Value))}");

        static IEnumerable<string> LabelsOf(string sample) =>
            Regex.Matches(sample, @"\w+(?==)").Select(label => label.Value).Order(StringComparer.Ordinal);
    }
}
