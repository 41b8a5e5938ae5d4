using System.Net;
using Kvorum.Server.Tests.Security;

namespace Kvorum.SystemTests.Settings;

/// <summary>Gives the same settings to a real etcd and to Kvorum, and expects the same of both.</summary>
[Trait("Campaign", "sample")]
public sealed class SameSettingsTests : IDisposable
{
    private const string Name = "größe:1@a";

    private readonly TemporaryDirectory _directory = new();
    private readonly int _port = FreePorts.Block(3);

    private string Peer => $"http://127.0.0.1:{_port + 1}";

    [Theory]
    [InlineData("3.4")]
    [InlineData("3.5")]
    [InlineData("Kvorum")]
    public async Task A_member_with_data_ignores_idle_flags_and_turns_its_gateway_off(string program)
    {
        var url = $"http://127.0.0.1:{_port}";
        string[] flags = [.. Settings(url).Select(pair => $"--{pair.Key}={pair.Value}")];
        using var http = new HttpClient();
        using (var first = await StartAsync(program, flags, http, url))
        {
            Assert.Equal(HttpStatusCode.OK, await RangeAsync(""));
            first.Signal(KvorumProcess.SigTerm);
            await first.WaitForExitAsync(Wait.Usual);
        }

        string[] idle =
        [
            $"--discovery=http://127.0.0.1:{_port + 2}/token", "--proxy=on", "--unsafe-no-fsync", "--force", "-v=2",
            "--config=a", "--experimental-peer-skip-client-san-verification=false",
        ];
        using var second = await StartAsync(program, [.. flags, .. idle, "--enable-grpc-gateway=false"], http, url);
        Assert.Equal(HttpStatusCode.NotFound, await RangeAsync(""));
        if (program == "Kvorum")
        {
            Assert.Equal(HttpStatusCode.OK, await RangeAsync("?kvorum"));
            second.Signal(KvorumProcess.SigTerm);
            await second.WaitForExitAsync(Wait.Usual); // Its warnings may still be in the pipe.
            Assert.Equal(idle.Length, second.Errors.Split('\n').Count(line => line.Contains("has no effect (")));
        }

        async Task<HttpStatusCode> RangeAsync(string query)
        {
            using var body = new StringContent("""{"key":"YQ=="}""");
            using var response = await http.PostAsync(new Uri($"{url}/v3/kv/range{query}"), body);
            return response.StatusCode;
        }
    }

    [Theory]
    [InlineData("3.5")]
    [InlineData("Kvorum")]
    public async Task The_file_admits_only_the_allowed_common_names(string program)
    {
        using var certificates = new TestCertificates();
        var (url, path) = ($"https://127.0.0.1:{_port}", _directory.At("etcd.yml"));
        var server = certificates.Issue("server");
        File.WriteAllLines(path,
        [
            .. Settings(url).Select(pair => $"{pair.Key}: '{pair.Value}'"), "client-transport-security:",
            $"  cert-file: {server.CertificatePath}", $"  key-file: {server.KeyPath}", "  client-cert-auth: true",
            $"  trusted-ca-file: {certificates.RootPath}", "  allowed-cn: [server, alice]",
        ]);
        EtcdCtl.Require();
        using var node = KvorumProcess.Start(PathOf(program), [$"--config-file={path}"], NoVariables());

        await PutAsync("alice", "30s");
        await Assert.ThrowsAnyAsync<Exception>(() => PutAsync("bob", "2s"));

        Task PutAsync(string user, string timeout)
        {
            var own = certificates.Issue(user);
            return EtcdCtl.RunAsync([url],
            [
                "put", "a", "1", $"--cacert={certificates.RootPath}", $"--cert={own.CertificatePath}",
                $"--key={own.KeyPath}", $"--dial-timeout={timeout}", $"--command-timeout={timeout}",
            ]);
        }
    }

    public void Dispose() => _directory.Dispose();

    private static Dictionary<string, string> NoVariables() => [];

    private static string PathOf(string program)
    {
        EtcdProcess.Require();
        return program switch { "3.4" => "etcd", "3.5" => Tool.OfEtcd35("etcd"), _ => KvorumProcess.Binary };
    }

    private static async Task<KvorumProcess> StartAsync(string program, string[] flags, HttpClient http, string url)
    {
        var process = KvorumProcess.Start(PathOf(program), flags, NoVariables());
        var health = new Uri($"{url}/health");
        var failure = await Record.ExceptionAsync(() => Wait.UntilAsync(program, Wait.Usual, async () =>
            process.HasExited || await Record.ExceptionAsync(() => http.GetStringAsync(health)) is null));
        if (failure is not null || process.HasExited)
        {
            var errors = process.Errors;
            process.Dispose();
            Assert.Fail($"{failure?.Message}\n{errors}");
        }

        return process;
    }

    private Dictionary<string, string> Settings(string url) => new()
    {
        ["name"] = Name,
        ["data-dir"] = _directory.At("data"),
        ["listen-client-urls"] = url,
        ["advertise-client-urls"] = url,
        ["listen-peer-urls"] = Peer,
        ["initial-advertise-peer-urls"] = Peer,
    };
}
