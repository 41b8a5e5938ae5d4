using System.Net;
using System.Text.RegularExpressions;

namespace Kvorum.Package.Tests;

/// <summary>One of the three machines of docs/guide/embedding.md, as a folder and three loopback ports.</summary>
/// <param name="port">The first of nine that the machines share.</param>
internal sealed class ShopMachine(string root, int number, int port) : IDisposable
{
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false })
    {
        BaseAddress = new Uri($"http://127.0.0.1:{port + 5 + number}"),
        Timeout = Wait.Usual,
    };

    private KvorumProcess? _process;

    public KvorumProcess Process => _process ?? throw new InvalidOperationException("It was never started.");

    public string DataPath => Localize("/var/lib/shop/kvorum");

    public string ClientUrl => Localize("http://127.0.0.1:2379");

    /// <summary>Of all its runs.</summary>
    public string Log => File.ReadAllText($"{Folder}/log");

    private string Folder => $"{root}/machine{number}";

    /// <summary>The guide's text with this machine's name, paths and ports.</summary>
    public string Localize(string text) => Regex.Replace(
        text.Replace("--name shop1", $"--name shop{number}")
            .Replace("peer-urls http://10.0.0.1", $"peer-urls http://10.0.0.{number}")
            .Replace("127.0.0.1:2379", $"127.0.0.1:{port + 2 + number}")
            .Replace("/var/lib/shop", Folder).Replace("/mnt/backups/shop", $"{root}/backups"),
        @"10\.0\.0\.(\d):2380",
        peer => $"127.0.0.1:{port + peer.Groups[1].Value[0] - '1'}");

    /// <summary>Replaces the program's folder by a new copy of the published one, and starts it.</summary>
    public void Deploy(string settings, params string[] arguments)
    {
        _process?.Dispose();
        Directory.CreateDirectory(Folder);
        File.WriteAllText($"{Folder}/settings", Localize(settings));
        const string Script = """
            cd "$0"; rm -rf site; cp -r ../site .; cp settings site/appsettings.Production.json
            cd site; exec ./shop --Deliveries:AttemptsMax 3 "$@" >> ../log 2>&1
            """;
        _process = KvorumProcess.Start(
            "bash",
            ["-ec", Script, Folder, "--Kvorum:Name", $"shop{number}", "--urls", $"{_http.BaseAddress}", .. arguments],
            new Dictionary<string, string>());
    }

    public async Task StopAsync()
    {
        Process.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await Process.WaitForExitAsync(2 * Wait.Usual));
    }

    public async Task<bool> IsLeaderAsync() =>
        NodeState.Parse(await _http.GetStringAsync(ClientUrl)).IsLeader;

    /// <summary>Repeats a GET until it has this status.</summary>
    public Task<string> GetAsync(string path, HttpStatusCode status = HttpStatusCode.OK) => Wait.ForAsync(
        $"{status} from {path} of shop{number}", 3 * Wait.Usual, async () =>
        {
            Assert.False(Process.HasExited, Process.HasExited ? Log : "");
            try
            {
                using var response = await _http.GetAsync(path);
                return response.StatusCode == status ? await response.Content.ReadAsStringAsync() : null;
            }
            catch (HttpRequestException)
            {
                return null;
            }
        },
        TimeSpan.FromMilliseconds(200));

    public async Task PostAsync<T>(string path, T body)
    {
        using var response = await _http.PostAsJsonAsync(path, body);
        Assert.True(response.IsSuccessStatusCode, $"POST {path}: {response.StatusCode}\n{Log}");
    }

    public void Dispose()
    {
        _process?.Dispose();
        _http.Dispose();
    }
}
