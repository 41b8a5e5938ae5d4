using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Server;
using Kvorum.Server.Tests.Security;

namespace Kvorum.SystemTests.Kubernetes;

/// <summary>
/// A real kube-apiserver on loopback, without controllers or kubelets. Its address and credentials stay the same when
/// it is restarted on another store.
/// </summary>
internal sealed class ApiServer : IDisposable
{
    /// <summary>A start takes seconds of processor time, and much longer on a busy machine.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(3);

    private readonly TestCertificates _authority = new("Kubernetes CA");
    private readonly TemporaryDirectory _directory = new();
    private readonly string _token = Guid.NewGuid().ToString("N");
    private readonly int _port = FreePorts.Block(1);
    private readonly TlsFiles _serving;
    private KvorumProcess? _process;

    public ApiServer()
    {
        _serving = _authority.Issue("apiserver");
        Http = new HttpClient(new SocketsHttpHandler
        {
            UseProxy = false,
            SslOptions = KvorumTls.FromFiles(_authority.RootPath, null, null),
        })
        {
            BaseAddress = new Uri($"https://127.0.0.1:{_port}"),
            Timeout = Patience,
            DefaultRequestHeaders = { Authorization = new AuthenticationHeaderValue("Bearer", _token) },
        };
        File.WriteAllText(_directory.At("tokens.csv"), $"{_token},admin,admin,system:masters\n");
        File.WriteAllText(Kubeconfig, $$"""
            apiVersion: v1
            kind: Config
            clusters:
              - name: test
                cluster: { server: "https://127.0.0.1:{{_port}}", certificate-authority: "{{_authority.RootPath}}" }
            users: [{ name: admin, user: { token: "{{_token}}" } }]
            contexts: [{ name: test, context: { cluster: test, user: admin } }]
            current-context: test
            """);
    }

    /// <summary>Authenticated as an administrator.</summary>
    public HttpClient Http { get; }

    public string Kubeconfig => _directory.At("kubeconfig");

    public string AuthorityPath => _authority.RootPath;

    public string Log => _process?.Errors ?? "";

    /// <summary>Skips the test where Kubernetes' programs are missing.</summary>
    public static void Require()
    {
        Tool.Require("kube-apiserver", "conda-forge package kubernetes-server");
        Tool.Require("kubectl", "conda-forge package kubernetes-client");
    }

    /// <summary>Kills the process that runs, starts one on these store URLs and waits until it is ready.</summary>
    public async Task StartAsync(IEnumerable<string> store, params string[] flags)
    {
        Stop();
        var process = _process = KvorumProcess.Start(
            "kube-apiserver",
            [
                $"--etcd-servers={string.Join(',', store)}", "--bind-address=127.0.0.1", $"--secure-port={_port}",
                "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
                $"--tls-cert-file={_serving.CertificatePath}", $"--tls-private-key-file={_serving.KeyPath}",
                $"--service-account-key-file={_serving.CertificatePath}", "--service-account-issuer=https://127.0.0.1",
                $"--service-account-signing-key-file={_serving.KeyPath}", "--service-cluster-ip-range=10.96.0.0/24",
                $"--token-auth-file={_directory.At("tokens.csv")}", "--authorization-mode=RBAC", .. flags,
            ],
            new Dictionary<string, string>());
        await Wait.UntilAsync("a ready API server", Patience, async () =>
        {
            Assert.False(process.HasExited, $"kube-apiserver ended:\n{Log}");
            return await IsOkAsync("/api/v1/namespaces/default") && await IsOkAsync("/readyz");
        });
    }

    public void Stop()
    {
        _process?.Dispose();
        _process = null;
    }

    public async Task<(HttpStatusCode Status, JsonNode Body)> SendAsync(
        HttpMethod method, string path, JsonNode? body = null)
    {
        using var request = new HttpRequestMessage(method, path);
        request.Content = body is null ? null : new StringContent(body.ToJsonString(), null, "application/json");
        using var response = await Http.SendAsync(request);
        var text = await response.Content.ReadAsStringAsync();
        return (response.StatusCode, text.StartsWith('{') && JsonNode.Parse(text) is { } json ? json : text);
    }

    /// <summary>The caller ends it.</summary>
    public KvorumProcess StartKubectl(params string[] arguments) => KvorumProcess.Start(
        "kubectl",
        [$"--kubeconfig={Kubeconfig}", $"--cache-dir={_directory.At("cache")}", .. arguments],
        new Dictionary<string, string>());

    /// <summary>Runs a command that must succeed.</summary>
    public async Task<string> KubectlAsync(params string[] arguments)
    {
        using var kubectl = StartKubectl(arguments);
        Assert.True(await kubectl.WaitForExitAsync(Patience) == 0, $"kubectl {arguments[0]}: {kubectl.Errors}");
        return kubectl.Output;
    }

    public void Dispose()
    {
        Stop();
        Http.Dispose();
        _directory.Dispose();
        _authority.Dispose();
    }

    private async Task<bool> IsOkAsync(string path)
    {
        try
        {
            using var response = await Http.GetAsync(new Uri(path, UriKind.Relative));
            return response.IsSuccessStatusCode;
        }
        catch (Exception e) when (e is HttpRequestException or SocketException)
        {
            return false;
        }
    }
}
