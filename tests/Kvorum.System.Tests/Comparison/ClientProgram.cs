using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json;
using System.Threading.Channels;

namespace Kvorum.SystemTests.Comparison;

/// <summary>A process that carries out each <see cref="Order"/> with a real client library.</summary>
internal sealed class ClientProgram : IDisposable
{
    private const string Folder = "tests/Kvorum.System.Tests/Comparison";
    private const string Python = "/usr/bin/python3";
    private const int ErrorLinesMax = 30;

    private readonly string _name;
    private readonly Process _process;
    private readonly Task _reading;
    private readonly Channel<Order> _orders = Channel.CreateUnbounded<Order>();
    private readonly ConcurrentQueue<string> _errors = [];
    private readonly TaskCompletionSource<string[]> _calls = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private ClientProgram(string program, params string[] arguments)
    {
        // In an outage, hundreds of clients retry as fast as they can. They must not starve the nodes.
        _name = program;
        _process = Tool.Start("nice", Repository.At(Folder), ["-n", "5", program, .. arguments], Build.Variables);
        _ = SendOrdersAsync();
        _reading = ReadLinesAsync(_process.StandardOutput, OnOutput);
        _ = ReadLinesAsync(_process.StandardError, OnError);
    }

    /// <summary>Each report that has arrived, with its <see cref="Stopwatch"/> timestamp.</summary>
    public ConcurrentDictionary<(int Id, string Part), (Report Report, long At)> Reports { get; } = [];

    /// <summary>Compiles the Go client; or skips the test.</summary>
    public static async Task<string> BuildGoAsync(TemporaryDirectory directory)
    {
        Tool.Require(Python, "Debian package python3-etcd3");
        Assert.SkipWhen(
            Environment.GetEnvironmentVariable("KVORUM_TEST_GO") is null,
            "KVORUM_TEST_GO does not name a folder with Go and etcd's client (eng/tools.sh).");
        var program = directory.At("go");
        await Tool.RunAsync(Repository.At("eng/go.sh"), Repository.At($"{Folder}/Go"), "build", "-o", program);
        return program;
    }

    public static ClientProgram OfGo(string program) => new(program);

    public static ClientProgram OfPython() => new(Python, "Python/client.py");

    /// <param name="folder">It has Kvorum.Client.dll.</param>
    public static ClientProgram OfLibrary(string folder) =>
        new(Path.ChangeExtension(typeof(ClientProgram).Assembly.Location, null), LibraryProgram.Command, folder);

    public async Task<string[]> CallsAsync()
    {
        await Task.WhenAny(_calls.Task, _reading).WaitAsync(4 * Wait.Usual);
        AssertRunning();
        return await _calls.Task;
    }

    public void Send(Order order) => _orders.Writer.TryWrite(order);

    public void AssertRunning() => Assert.False(
        _reading.IsCompleted,
        $"The output of {_name} has ended. {_reading.Exception}\n{string.Join('\n', _errors)}");

    public void Dispose()
    {
        _orders.Writer.Complete();
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
    }

    private static async Task ReadLinesAsync(StreamReader reader, Action<string> take)
    {
        while (await reader.ReadLineAsync() is { } line)
        {
            take(line);
        }
    }

    private async Task SendOrdersAsync()
    {
        await foreach (var order in _orders.Reader.ReadAllAsync())
        {
            await _process.StandardInput.WriteLineAsync(JsonSerializer.Serialize(order));
        }
    }

    private void OnOutput(string line)
    {
        if (!_calls.Task.IsCompleted)
        {
            _calls.SetResult(line.Split(','));
        }
        else if (JsonSerializer.Deserialize<Report>(line) is { } report)
        {
            Reports.TryAdd((report.Id, report.Part), (report, Stopwatch.GetTimestamp()));
        }
    }

    private void OnError(string line)
    {
        _errors.Enqueue(line);
        if (_errors.Count > ErrorLinesMax)
        {
            _errors.TryDequeue(out _);
        }
    }
}
