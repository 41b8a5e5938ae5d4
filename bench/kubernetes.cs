#:property RestorePackagesWithLockFile=false
#:property PublishAot=false

// Kubernetes' API server on Kvorum and on etcd, three nodes each, by turns:
//
//   KVORUM_BINARY=path/to/kvorum dotnet run -c Release bench/kubernetes.cs [rounds, default 5] [objects, default 1000]
//
// Needs 'etcd' and 'kube-apiserver' in the PATH. Each store has its own API server and a new directory under the
// current one. Every round creates the objects (1 KiB, 32 clients) in a new namespace and lists them in pages of 500,
// once as ConfigMaps, which have a watch cache, and once as Secrets, for which it is off. Round 0 warms up.
using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;

const int Lists = 10;

var rounds = args.Length > 0 ? int.Parse(args[0], CultureInfo.InvariantCulture) : 5;
var objects = args.Length > 1 ? int.Parse(args[1], CultureInfo.InvariantCulture) : 1_000;
if (Environment.GetEnvironmentVariable("KVORUM_BINARY") is not { } binary)
{
    Console.Error.WriteLine("Set KVORUM_BINARY to the path of the kvorum program.");
    return 2;
}

// Not among the temporary files: these may be in memory, where a sync costs nothing.
var directory = Directory.CreateDirectory($"kvorum-bench-kubernetes-{Environment.ProcessId}").FullName;
ControlPlane[] both = [new("Kvorum", 24_800, directory), new("etcd", 24_850, directory)];
List<(string Load, string Store, double Milliseconds)> results = [];
try
{
    both[0].Start(binary, "serve");
    both[1].Start("etcd", "--logger=zap");
    await Task.WhenAll(both.Select(plane => plane.ReadyAsync()));
    for (var round = 0; round <= rounds; round++)
    {
        foreach (var plane in round % 2 == 0 ? both : [both[1], both[0]])
        {
            await MeasureAsync(plane, round);
        }
    }
}
finally
{
    Array.ForEach(both, plane => plane.Dispose());
    Directory.Delete(directory, recursive: true);
}

Console.WriteLine($"\nMedians of {rounds} rounds, {Environment.ProcessorCount} cores:\n");
Console.WriteLine($"| {objects:N0} objects | Kvorum | etcd | Ratio |\n| --- | --- | --- | --- |");
foreach (var load in results.GroupBy(result => result.Load))
{
    var (ours, theirs) = (Median(load, "Kvorum"), Median(load, "etcd"));
    Console.WriteLine($"| {load.Key} | {ours:N1} ms | {theirs:N1} ms | {ours / theirs:0.00} |");
}

return 0;

async Task MeasureAsync(ControlPlane plane, int round)
{
    await plane.CreateAsync("/api/v1/namespaces", $$$"""{"metadata":{"name":"round-{{{round}}}"}}""");
    foreach (var resource in (string[])["configmaps", "secrets"])
    {
        var (path, value) = ($"/api/v1/namespaces/round-{round}/{resource}", new string('A', 1_024));
        var clock = Stopwatch.StartNew();
        await Parallel.ForAsync(0, objects, new ParallelOptions { MaxDegreeOfParallelism = 32 }, async (i, _) =>
            await plane.CreateAsync(path, $$$"""{"metadata":{"name":"o{{{i}}}"},"data":{"value":"{{{value}}}"}}"""));
        Record($"create {resource}", clock.Elapsed);

        clock.Restart();
        for (var i = 0; i < Lists; i++)
        {
            if (await plane.CountAsync(path) is var listed && listed != objects)
            {
                throw new InvalidDataException($"{plane.Name}: expected {objects} {resource}, found {listed}.");
            }
        }

        Record($"list {resource}", clock.Elapsed / Lists);
    }

    void Record(string load, TimeSpan time)
    {
        Console.WriteLine($"{round}/{rounds} {load,-18} {plane.Name,-7} {time.TotalMilliseconds,9:N1} ms");
        results.AddRange(round == 0 ? [] : [(load, plane.Name, time.TotalMilliseconds)]);
    }
}

static double Median(IEnumerable<(string Load, string Store, double Milliseconds)> results, string store)
{
    var sorted = results.Where(result => result.Store == store).Select(result => result.Milliseconds).Order().ToArray();
    return (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
}

/// <summary>Three store nodes and one API server, on loopback.</summary>
internal sealed class ControlPlane : IDisposable
{
    private readonly List<Process> _processes = [];
    private readonly int _port;
    private readonly string _directory;
    private readonly HttpClient _http;
    private volatile string _lastLogLine = "";

    public ControlPlane(string name, int firstPort, string parent)
    {
        (Name, _port, _directory) = (name, firstPort, Directory.CreateDirectory($"{parent}/{name}").FullName);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest("CN=bench", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.Now.AddDays(-1), DateTimeOffset.Now.AddDays(1));
        var (token, thumbprint) = (Guid.NewGuid().ToString("N"), certificate.Thumbprint);
        File.WriteAllText($"{_directory}/tls.crt", certificate.ExportCertificatePem());
        File.WriteAllText($"{_directory}/tls.key", key.ExportPkcs8PrivateKeyPem());
        File.WriteAllText($"{_directory}/tokens.csv", $"{token},admin,admin,system:masters\n");
        var handler = new SocketsHttpHandler { UseProxy = false };
        handler.SslOptions.RemoteCertificateValidationCallback =
            (_, shown, _, _) => shown?.GetCertHashString() == thumbprint;
        _http = new HttpClient(handler) { BaseAddress = new Uri($"https://127.0.0.1:{_port}") };
        _http.DefaultRequestHeaders.Authorization = new("Bearer", token);
    }

    public string Name { get; }

    public void Start(string program, string firstArgument)
    {
        string Url(int offset) => $"http://127.0.0.1:{_port + offset}";
        for (var node = 1; node <= 3; node++)
        {
            Run(
                program, firstArgument, $"--name=n{node}", $"--data-dir={_directory}/n{node}", "--log-level=error",
                $"--listen-client-urls={Url(node)}", $"--advertise-client-urls={Url(node)}",
                $"--listen-peer-urls={Url(10 + node)}", $"--initial-advertise-peer-urls={Url(10 + node)}",
                $"--initial-cluster=n1={Url(11)},n2={Url(12)},n3={Url(13)}");
        }

        Run(
            "kube-apiserver", $"--etcd-servers={Url(1)},{Url(2)},{Url(3)}", "--bind-address=127.0.0.1",
            $"--secure-port={_port}", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
            $"--tls-cert-file={_directory}/tls.crt", $"--tls-private-key-file={_directory}/tls.key",
            $"--service-account-key-file={_directory}/tls.crt", "--service-account-issuer=https://127.0.0.1",
            $"--service-account-signing-key-file={_directory}/tls.key", "--service-cluster-ip-range=10.96.0.0/24",
            $"--token-auth-file={_directory}/tokens.csv", "--authorization-mode=RBAC", "--watch-cache-sizes=secrets#0");
    }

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

    public void Dispose()
    {
        _http.Dispose();
        foreach (var process in _processes)
        {
            process.Kill();
            process.WaitForExit();
            process.Dispose();
        }
    }

    private void Run(string program, params string[] arguments)
    {
        var process = Process.Start(new ProcessStartInfo(program, arguments) { RedirectStandardError = true })
            ?? throw new IOException($"{program} did not start.");
        _processes.Add(process);
        process.ErrorDataReceived += (_, line) => _lastLogLine = line.Data ?? _lastLogLine;
        process.BeginErrorReadLine();
    }
}
