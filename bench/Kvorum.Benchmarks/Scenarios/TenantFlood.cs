using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>tenant-flood RESOURCE PORT TOKEN</c>: the process with which <see cref="TenantsScenario"/> floods its node on
/// loopback. It prints its counts of accepted and refused attempts for each line of input, and ends with its input.
/// </summary>
internal sealed class TenantFlood(TenantCaller caller, int port, string token)
{
    public const string Prefix = "noisy/";
    public const int RangeKeys = 20_000, DeletedKeys = 200_000, Lease = 7;

    public static readonly string WholeRange = $"{{{TenantSetup.RangeOf($"{Prefix}range/")}}}";

    private const int SlowPieceBytes = 64 << 10;

    private static readonly byte[] Large = new byte[1 << 20], Medium = new byte[32 << 10];

    private static readonly string Renewals = string.Join('\n', Enumerable.Repeat($$"""{"ID":{{Lease}}}""", 2_000));

    /// <summary>Four compares of the whole range: four fifths of the work that one transaction may cause.</summary>
    private static readonly string Expensive = "{\"compare\":["
        + string.Join(',', Enumerable.Repeat(
            $$"""{"target":"VERSION","result":"GREATER","version":0,{{TenantSetup.RangeOf($"{Prefix}range/")}}}""", 4))
        + $$$"""],"success":[{"request_put":{"key":"{{{TenantSetup.Base64($"{Prefix}done")}}}"}}]}""";

    private readonly ConcurrentBag<IDisposable> _held = [];
    private long _accepted;
    private long _refused;

    /// <summary>By resource: the number of callers, and what each of them repeats without a pause.</summary>
    public static OrderedDictionary<string, (int Callers, Func<TenantFlood, TenantCaller, Task> Attempt)> All { get; } =
        new()
        {
            ["leases"] = (64, (_, caller) => caller.PostAsync("lease/grant", """{"TTL":9000000000}""")),
            ["sessions"] = (64, (_, caller) => caller.PutAsync($"{Prefix}small", [], isRetryable: true)),
            ["connections"] = (16, (flood, _) => flood.HoldConnectionAsync()),
            ["streams"] = (64, (flood, _) => flood.HoldWatchersAsync(1)),
            ["watchers"] = (16, (flood, _) => flood.HoldWatchersAsync(500)),
            ["memory"] = (128, (flood, _) => flood.PutSlowlyAsync()),
            ["apply"] = (16, (_, caller) => caller.PostAsync("kv/txn", Expensive)),
            ["history"] = (4, (_, caller) => caller.PutAsync($"{Prefix}large", Large)),
            ["values"] = (16, (_, caller) => caller.PutAsync($"{Prefix}large", Medium)),
            ["tombstones"] = (16, (_, caller) => caller.PostAsync("kv/deleterange", WholeRange)),
            ["renewals"] = (16, (_, caller) => caller.PostAsync("lease/keepalive", Renewals)),
        };

    public static async Task<int> RunAsync(Arguments arguments)
    {
        if (arguments.Values is not [var resource, _, var token] || !All.TryGetValue(resource, out var kind))
        {
            throw new UsageException("Expected a resource, a port and a token, which 'tenants' supplies.");
        }

        var port = arguments.Count(1, 0);
        using var caller = new TenantCaller($"http://127.0.0.1:{port}", token, HttpVersion.Version20);
        var flood = new TenantFlood(caller, port, token);
        var callers = Enumerable.Range(0, kind.Callers).Select(_ => Task.Run(() => flood.RepeatAsync(kind.Attempt)));
        await await Task.WhenAny([.. callers, Task.Factory.StartNew(
            flood.Report, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)]);
        return 0;
    }

    private void Report()
    {
        while (Console.ReadLine() is not null)
        {
            Console.WriteLine($"{Volatile.Read(ref _accepted)} {Volatile.Read(ref _refused)}");
        }
    }

    private async Task RepeatAsync(Func<TenantFlood, TenantCaller, Task> attempt)
    {
        while (true)
        {
            try
            {
                await attempt(this, caller);
                Interlocked.Increment(ref _accepted);
            }
            catch (Exception e) when (e is HttpRequestException or IOException or SocketException)
            {
                Interlocked.Increment(ref _refused);
            }
        }
    }

    private async Task HoldWatchersAsync(int count) =>
        _held.Add((await caller.WatchAsync($"{Prefix}watched", count)).Stream);

    /// <summary>A connection that the node closes later counts as refused too.</summary>
    private async Task HoldConnectionAsync()
    {
        var stream = await SendHeadAsync("GET /v1/leader", bodyBytes: 0);
        var first = ReadStatusAsync(stream);
        _ = HoldAsync();
        await first;

        async Task HoldAsync()
        {
            await using var held = stream;
            await first.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (first.IsCompletedSuccessfully)
            {
                await held.CopyToAsync(Stream.Null, bufferSize: 512)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                Interlocked.Increment(ref _refused);
            }
        }
    }

    /// <summary>Fast enough that the node does not abort it, so its memory stays reserved for four seconds.</summary>
    private async Task PutSlowlyAsync()
    {
        await using var stream = await SendHeadAsync($"PUT /v1/kv/{Prefix}large", Large.Length);
        var status = ReadStatusAsync(stream);
        for (var sent = 0; sent < Large.Length && !status.IsCompleted; sent += SlowPieceBytes)
        {
            await stream.WriteAsync(Large.AsMemory(sent, SlowPieceBytes));
            await Task.WhenAny(status, Task.Delay(250));
        }

        await status;
    }

    private async Task<Stream> SendHeadAsync(string line, int bodyBytes)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(IPAddress.Loopback, port);
            await socket.SendAsync(Encoding.ASCII.GetBytes($"{line} HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                + $"Authorization: Bearer {token}\r\nContent-Length: {bodyBytes}\r\n\r\n"));
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private static async Task ReadStatusAsync(Stream stream)
    {
        var start = new byte["HTTP/1.1 2".Length];
        await stream.ReadExactlyAsync(start);
        if (start[^1] != '2')
        {
            throw new IOException("The node refused the request.");
        }
    }
}
