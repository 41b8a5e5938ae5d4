using System.Buffers;
using System.Diagnostics;
using System.Globalization;
using System.Net.Sockets;
using Kvorum.Protocol.Resp;
using Kvorum.Server.Mirror;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Mirror;

/// <summary>A real redis-server on a port of its own, with its data in a directory that goes at the end.</summary>
internal sealed class RedisServer : IAsyncDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvorum-redis-");
    private readonly string[] _settings;
    private Process? _process;

    private RedisServer(string[] settings) => _settings = settings;

    public int Port { get; } = TestNode.FreePorts(1)[1];

    public string DataPath => _directory.FullName;

    public string Url => string.Create(CultureInfo.InvariantCulture, $"redis://127.0.0.1:{Port}");

    /// <summary>Skips the test, with the reason, where there is none.</summary>
    public static void Require() => Assert.SkipUnless(
        Tool.Find("redis-server") is not null,
        "redis-server is not installed (Debian package redis-server): no mirror is tried.");

    /// <param name="settings">Such as <c>--requirepass</c> and its value.</param>
    public static async Task<RedisServer> StartAsync(params string[] settings)
    {
        Require();
        var server = new RedisServer(settings);
        await server.StartAgainAsync();
        return server;
    }

    /// <summary>With the data that was durable; without --appendonly there is none.</summary>
    public async Task StartAgainAsync()
    {
        var start = new ProcessStartInfo(Tool.Find("redis-server") ?? "redis-server")
        {
            RedirectStandardOutput = true,
            WorkingDirectory = _directory.FullName,
        };
        string[] arguments =
        [
            "--port", Port.ToString(CultureInfo.InvariantCulture), "--bind", "127.0.0.1", "--save", "", .. _settings,
        ];
        foreach (var argument in arguments)
        {
            start.ArgumentList.Add(argument);
        }

        _process = Process.Start(start) ?? throw new InvalidOperationException("redis-server did not start.");
        while (await _process.StandardOutput.ReadLineAsync(Cancel) is { } line)
        {
            if (line.Contains("Ready to accept connections", StringComparison.Ordinal))
            {
                _ = _process.StandardOutput.ReadToEndAsync(CancellationToken.None); // So that the pipe never fills.
                return;
            }
        }

        throw new InvalidOperationException("redis-server ended while it started.");
    }

    /// <summary>As kill -9 does.</summary>
    public async Task KillAsync()
    {
        if (_process is { } process)
        {
            process.Kill();
            await process.WaitForExitAsync(CancellationToken.None);
            process.Dispose();
            _process = null;
        }
    }

    /// <summary>Sends STOP or CONT.</summary>
    public async Task SignalAsync(string signal)
    {
        Assert.NotNull(_process);
        using var kill = Process.Start("kill", [$"-{signal}", _process.Id.ToString(CultureInfo.InvariantCulture)]);
        await kill.WaitForExitAsync(Cancel);
        Assert.Equal(0, kill.ExitCode);
    }

    public async Task<RespValue> AskAsync(params string[] words)
    {
        using var client = new TcpClient();
        await client.ConnectAsync("127.0.0.1", Port, Cancel);
        var request = new ArrayBufferWriter<byte>();
        RespWriter.Write(request, new RedisRequest(words[0], [.. words.Skip(1)]).ToValue());
        await client.GetStream().WriteAsync(request.WrittenMemory, Cancel);
        var (reader, buffer) = (new RespReader(), new byte[4096]);
        RespValue response;
        while (!reader.TryRead(out response))
        {
            var count = await client.GetStream().ReadAtLeastAsync(buffer, 1, cancellationToken: Cancel).AsTask()
                .WaitAsync(TestNode.Patience, Cancel);
            reader.Add(buffer.AsSpan(0, count));
        }

        return response;
    }

    /// <summary>The value of a key; null when it has none.</summary>
    public async Task<string?> GetAsync(string key) => await AskAsync("GET", key) is { IsNull: false } value
        ? value.Text
        : null;

    /// <summary>Asks until the key has this value.</summary>
    public async Task WaitForAsync(string key, string? value)
    {
        var asked = TimeProvider.System.GetTimestamp();
        while (await GetAsync(key) is var found && found != value)
        {
            if (TimeProvider.System.GetElapsedTime(asked) > 2 * TestNode.Patience)
            {
                throw new TimeoutException($"'{key}' should be '{value}' and is '{found}'.");
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await KillAsync();
        _directory.Delete(recursive: true);
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;
}
