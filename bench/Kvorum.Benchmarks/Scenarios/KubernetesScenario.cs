using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Kvorum.TestSupport;

namespace Kvorum.Benchmarks;

/// <summary><c>kubernetes [rounds] [objects]</c>: an API server on Kvorum and one on etcd, by turns.</summary>
/// <remarks>
/// Every round creates the objects (1 KiB, 32 clients) in a new namespace and lists them in pages of 500, once as
/// ConfigMaps, which have a watch cache, and once as Secrets, for which it is off. Round 0 warms up.
/// </remarks>
internal static class KubernetesScenario
{
    private const int Lists = 10;

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var (rounds, objects) = (arguments.Count(0, 5), arguments.Count(1, 1_000));
        using var workspace = new Workspace("kubernetes");
        using ControlPlane kvorum = new("Kvorum", Programs.Published, workspace);
        using ControlPlane etcd = new("etcd", Programs.Etcd, workspace);
        await Task.WhenAll(kvorum.ReadyAsync(), etcd.ReadyAsync());
        List<(string Load, ControlPlane Plane, double Milliseconds)> results = [];
        for (var round = 0; round <= rounds; round++)
        {
            foreach (var plane in round % 2 == 0 ? [kvorum, etcd] : (ControlPlane[])[etcd, kvorum])
            {
                await foreach (var (load, milliseconds) in MeasureAsync(plane, round, objects))
                {
                    Console.WriteLine($"{round}/{rounds} {load,-18} {plane.Name,-7} {milliseconds,9:N1} ms");
                    results.AddRange(round == 0 ? [] : [(load, plane, milliseconds)]);
                }
            }
        }

        Console.WriteLine($"\nMedians of {rounds} rounds, {Environment.ProcessorCount} cores:\n");
        Console.WriteLine($"| {objects:N0} objects | Kvorum | etcd | Ratio |\n| --- | --- | --- | --- |");
        foreach (var load in results.GroupBy(result => result.Load))
        {
            var times = load.ToLookup(result => result.Plane, result => result.Milliseconds);
            var (ours, theirs) = (times[kvorum].Median(), times[etcd].Median());
            Console.WriteLine($"| {load.Key} | {ours:N1} ms | {theirs:N1} ms | {ours / theirs:0.00} |");
        }

        return 0;
    }

    private static async IAsyncEnumerable<(string, double)> MeasureAsync(ControlPlane plane, int round, int objects)
    {
        await plane.CreateAsync("/api/v1/namespaces", $$$"""{"metadata":{"name":"round-{{{round}}}"}}""");
        foreach (var resource in (string[])["configmaps", "secrets"])
        {
            var (path, value) = ($"/api/v1/namespaces/round-{round}/{resource}", new string('A', 1_024));
            var clock = Stopwatch.StartNew();
            await Parallel.ForAsync(0, objects, new ParallelOptions { MaxDegreeOfParallelism = 32 }, async (i, _) =>
                await plane.CreateAsync(
                    path, $$$"""{"metadata":{"name":"o{{{i}}}"},"data":{"value":"{{{value}}}"}}"""));
            yield return ($"create {resource}", clock.Elapsed.TotalMilliseconds);

            clock.Restart();
            for (var i = 0; i < Lists; i++)
            {
                if (await plane.CountAsync(path) is var listed && listed != objects)
                {
                    throw new InvalidDataException($"{plane.Name}: expected {objects} {resource}, found {listed}.");
                }
            }

            yield return ($"list {resource}", clock.Elapsed.TotalMilliseconds / Lists);
        }
    }
}

/// <summary>Three store nodes and one API server, on loopback.</summary>
internal sealed class ControlPlane : IDisposable
{
    private readonly Process[] _processes;
    private readonly HttpClient _http;
    private volatile string _lastLogLine = "";

    public ControlPlane(string name, string program, Workspace workspace)
    {
        (Name, var port, var files) = (name, FreePorts.Block(1), $"{workspace.Path}/{name}");
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest("CN=bench", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.Now.AddDays(-1), DateTimeOffset.Now.AddDays(1));
        var (token, thumbprint) = (Guid.NewGuid().ToString("N"), certificate.Thumbprint);
        File.WriteAllText($"{files}-tls.crt", certificate.ExportCertificatePem());
        File.WriteAllText($"{files}-tls.key", key.ExportPkcs8PrivateKeyPem());
        File.WriteAllText($"{files}-tokens.csv", $"{token},admin,admin,system:masters\n");
        var handler = new SocketsHttpHandler { UseProxy = false };
        handler.SslOptions.RemoteCertificateValidationCallback =
            (_, shown, _, _) => shown?.GetCertHashString() == thumbprint;
        _http = new HttpClient(handler) { BaseAddress = new Uri($"https://127.0.0.1:{port}") };
        _http.DefaultRequestHeaders.Authorization = new("Bearer", token);

        var nodes = workspace.StartCluster(program, 3);
        var server = workspace.Start(
            "kube-apiserver",
            $"--etcd-servers={StoreNode.Endpoints(nodes)} --bind-address=127.0.0.1 --secure-port={port} "
            + "--advertise-address=127.0.0.1 --endpoint-reconciler-type=none "
            + $"--tls-cert-file={name}-tls.crt --tls-private-key-file={name}-tls.key "
            + $"--service-account-key-file={name}-tls.crt --service-account-issuer=https://127.0.0.1 "
            + $"--service-account-signing-key-file={name}-tls.key --service-cluster-ip-range=10.96.0.0/24 "
            + $"--token-auth-file={name}-tokens.csv --authorization-mode=RBAC --watch-cache-sizes=secrets#0",
            readsErrors: true);
        server.ErrorDataReceived += (_, line) => _lastLogLine = line.Data ?? _lastLogLine;
        server.BeginErrorReadLine();
        _processes = [server, .. nodes.Select(node => node.Process)];
    }

    public string Name { get; }

    public async Task ReadyAsync()
    {
        var clock = Stopwatch.StartNew();
        while (clock.Elapsed < TimeSpan.FromMinutes(2) && !_processes.Any(process => process.HasExited))
        {
            try
            {
                await _http.GetStringAsync(new Uri("/readyz", UriKind.Relative));
                return;
            }
            catch (HttpRequestException)
            {
                await Task.Delay(200);
            }
        }

        throw new TimeoutException($"{Name}: the API server did not become ready. Last log line: {_lastLogLine}");
    }

    public async Task CreateAsync(string path, string json)
    {
        using var body = new StringContent(json, null, "application/json");
        using var response = await _http.PostAsync(new Uri(path, UriKind.Relative), body);
        if (response.StatusCode is not HttpStatusCode.Created)
        {
            throw new IOException($"{Name}: {await response.Content.ReadAsStringAsync()}");
        }
    }

    /// <summary>Reads every page.</summary>
    public async Task<int> CountAsync(string path)
    {
        var (count, next) = (0, "");
        do
        {
            var url = new Uri($"{path}?limit=500&continue={next}", UriKind.Relative);
            var page = JsonNode.Parse(await _http.GetByteArrayAsync(url));
            (count, next) = (count + (page?["items"]?.AsArray().Count ?? 0), $"{page?["metadata"]?["continue"]}");
        }
        while (next.Length > 0);
        return count;
    }

    public void Dispose() => _http.Dispose();
}
