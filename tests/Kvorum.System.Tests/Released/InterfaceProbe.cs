using System.Net;
using System.Net.Sockets;
using System.Runtime.Loader;
using System.Text;
using Kvorum.Cli;

namespace Kvorum.SystemTests.Released;

/// <summary>Runs commands and HTTP requests against one node, and returns the names in each result.</summary>
internal sealed class InterfaceProbe : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly HttpClient _http = new() { Timeout = Wait.Usual };

    /// <summary>Bound but not listening: a mirror, a peer or an endpoint that is down.</summary>
    private readonly Socket _down = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);

    private readonly int _port = FreePorts.Block(2);
    private readonly KvorumProcess _node;
    private readonly string _client;
    private readonly AssemblyLoadContext _libraries;

    public InterfaceProbe(string server, string client, string settings)
    {
        _client = client;
        _libraries = client == KvorumProcess.Binary ? AssemblyLoadContext.Default : new FolderContext(client);
        _down.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        _node = Start(server, Words(
            "serve --name n1 --data-dir $DIR/n1 --wal-segment-bytes 1MiB --lab --mirror redis://$DOWN --engine memory "
            + $"--listen-client-urls {Url} --listen-peer-urls http://127.0.0.1:{_port + 1}{settings}"));
    }

    private string Url => $"http://127.0.0.1:{_port}";

    public async Task<IEnumerable<string>> RunAsync(string probe) => Words(probe) switch
    {
        ["kvorum", .. var words, "<", var input] => await SpawnAsync(words, input),
        ["kvorum", .. var words, "&"] => await FirstLineAsync(words),
        ["kvorum", .. var words] => await CallAsync(words),
        ["constants", var assembly, var type] => Constants(assembly, type),
        ["until", var path, var name] => await UntilAsync(path, name),
        ["routes"] => InterfaceNames.OfOpenApi(await _http.GetStringAsync(new Uri($"{Url}/openapi.json"))),
        [var method, var path, .. var body] => await RequestAsync(method, path, body),
        _ => throw new FormatException(probe),
    };

    public void Dispose()
    {
        _node.Dispose();
        _down.Dispose();
        _http.Dispose();
        _directory.Dispose();
    }

    private static KvorumProcess Start(string program, string[] words) =>
        KvorumProcess.Start(program, words, new Dictionary<string, string>());

    /// <summary>In this process, which is far cheaper. No other class of this project uses the console.</summary>
    private async Task<string[]> CallAsync(string[] words)
    {
        var (stdout, stderr) = (Console.Out, Console.Error);
        using var output = new StringWriter();
        try
        {
            Console.SetOut(output);
            Console.SetError(TextWriter.Null);
            return [$"exit={await RunCommandLineAsync(words)}", .. InterfaceNames.Of(output.ToString())];
        }
        finally
        {
            Console.SetOut(stdout);
            Console.SetError(stderr);
        }
    }

    /// <summary>From 0.2, the entry point also prepares its process, and may restart it.</summary>
    private Task<int> RunCommandLineAsync(string[] words)
    {
        var program = _libraries.LoadFromAssemblyName(new("kvorum"));
        var run = program.GetType(typeof(CommandLine).FullName!)?.GetMethod("RunAsync", [typeof(string[])]);
        return run is null
            ? Task.Run(() => (int)program.EntryPoint!.Invoke(null, [words])!)
            : (Task<int>)run.Invoke(null, [words])!;
    }

    private async Task<string[]> SpawnAsync(string[] words, string input)
    {
        using var process = Start(_client, words);
        await process.FeedAsync(Encoding.UTF8.GetBytes(input));
        return [$"exit={await process.WaitForExitAsync(Wait.Usual)}", .. InterfaceNames.Of(process.Output)];
    }

    private async Task<IEnumerable<string>> FirstLineAsync(string[] words)
    {
        using var process = Start(_client, words);
        await Wait.UntilAsync($"output of {words[0]}", Wait.Usual, () => process.Output.EndsWith('}'));
        return InterfaceNames.Of(process.Output);
    }

    private async Task<string[]> RequestAsync(string method, string path, string[] body)
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), Url + path);
        request.Content = body is [var json] ? new StringContent(json, null, "application/json") : null;
        using var response = await _http.SendAsync(request);
        return
        [
            $"status={(int)response.StatusCode}",
            .. response.Headers.Select(header => header.Key).Except(["Date", "Transfer-Encoding", "Connection"]),
            .. InterfaceNames.Of(await response.Content.ReadAsStringAsync()),
        ];
    }

    private async Task<string[]> UntilAsync(string path, string name)
    {
        await Wait.UntilAsync(name, Wait.Usual, async () => (await RequestAsync("GET", path, [])).Contains(name));
        return [name];
    }

    private IEnumerable<string> Constants(string assembly, string type)
    {
        var isCurrent = _client == KvorumProcess.Binary;
        assembly = isCurrent && assembly == "kvorum" ? "Kvorum.Commands" : assembly; // One project before 0.3.
        return InterfaceNames.OfConstants(_libraries.LoadFromAssemblyName(new(assembly)), type);
    }

    private string[] Words(string line) =>
    [
        .. line.Replace("$NODE", $"--endpoints {Url} --timeout 30s --output json", StringComparison.Ordinal)
            .Replace("$DOWN", $"{_down.LocalEndPoint}", StringComparison.Ordinal)
            .Split(' ').Select(word => word.Replace("$DIR", _directory.Path, StringComparison.Ordinal)),
    ];

    private sealed class FolderContext(string program) : AssemblyLoadContext
    {
        private readonly AssemblyDependencyResolver _resolver = new($"{program}.dll");

        /// <summary>The folder has the DiagnosticSource for .NET 8, which the runtime replaces with its own.</summary>
        protected override System.Reflection.Assembly? Load(System.Reflection.AssemblyName name) =>
            name.Name != "System.Diagnostics.DiagnosticSource" && _resolver.ResolveAssemblyToPath(name) is { } path
                ? LoadFromAssemblyPath(path)
                : null;
    }
}
