using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>tenant-flood NAME PORT TOKEN</c>: the process with which <see cref="TenantsScenario"/> floods its node on
/// loopback. It prints its counts of accepted and refused attempts for each line of input, and ends with its input.
/// </summary>
internal sealed class TenantFlood(TenantCaller caller, int port, string token)
{
    public const string Prefix = "noisy/", RangePrefix = $"{Prefix}range/";
    public const int RangeKeys = 20_000, DeletedKeys = 200_000, Leases = 2_000;

    public static readonly V3.DeleteRangeRequest WholeRange = new()
    {
        Key = TenantCaller.Bytes(RangePrefix),
        RangeEnd = TenantCaller.EndOf(RangePrefix),
    };

    private static readonly ByteString Large = Zeros(1 << 20), Medium = Zeros(32 << 10), Small = Zeros(256);

    private static readonly V3.RangeRequest Page =
        new() { Key = WholeRange.Key, RangeEnd = WholeRange.RangeEnd, Limit = 1_000 };

    /// <summary>Four compares of the whole range: four fifths of the work that one transaction may cause.</summary>
    private static readonly V3.TxnRequest Expensive = new()
    {
        Compare =
        {
            Enumerable.Repeat(
                new V3.Compare
                {
                    Key = WholeRange.Key,
                    RangeEnd = WholeRange.RangeEnd,
                    Target = V3.Compare.Types.CompareTarget.Version,
                    Result = V3.Compare.Types.CompareResult.Greater,
                    Version = 0,
                },
                4),
        },
        Success = { new V3.RequestOp { RequestPut = new() { Key = TenantCaller.Bytes($"{Prefix}done") } } },
    };

    private readonly ConcurrentBag<IDisposable> _held = [];
    private long _accepted;
    private long _refused;

    /// <summary>By name: the number of callers, and what each of them repeats without a pause.</summary>
    public static OrderedDictionary<string, (int Callers, Func<TenantFlood, TenantCaller, Task> Attempt)> All { get; } =
        new()
        {
            ["leases"] = (64, (_, caller) => caller.GrantAsync(9_000_000_000)),
            ["sessions"] = (64, (_, caller) => caller.PutAsync($"{Prefix}small", ByteString.Empty, isRetryable: true)),
            ["connections"] = (16, (flood, _) => flood.HoldConnectionAsync()),
            ["streams"] = (64, (flood, _) => flood.HoldWatchersAsync(1)),
            ["watchers"] = (16, (flood, _) => flood.HoldWatchersAsync(500)),
            ["memory"] = (128, (_, caller) => PutSlowlyAsync(caller)),
            ["apply"] = (16, (_, caller) => caller.CallAsync("KV/Txn", Expensive)),
            ["history"] = (4, (_, caller) => caller.PutAsync($"{Prefix}large", Large)),
            ["values"] = (16, (_, caller) => caller.PutAsync($"{Prefix}large", Medium)),
            ["tombstones"] = (16, (_, caller) => caller.CallAsync("KV/DeleteRange", WholeRange)),
            ["repeated-renewals"] = (16, (_, caller) => caller.RenewAsync(Enumerable.Repeat(1L, Leases))),
            ["renewals"] = (16, (_, caller) => caller.RenewAsync(LeaseIds)),
            ["reads"] = (256, (_, caller) => caller.GetAsync($"{RangePrefix}0")),
            ["pages"] = (16, (_, caller) => caller.CallAsync("KV/Range", Page)),
            ["puts"] = (256, (_, caller) => caller.PutAsync($"{Prefix}{Random.Shared.Next(1_000)}", Small)),
        };

    public static IEnumerable<long> LeaseIds => Enumerable.Range(1, Leases).Select(id => (long)id);

    public static async Task<int> RunAsync(Arguments arguments)
    {
        if (arguments.Values is not [var name, _, var token] || !All.TryGetValue(name, out var kind))
        {
            throw new UsageException("Expected a flood's name, a port and a token, which 'tenants' supplies.");
        }

        var port = arguments.Count(1, 0);
        using var caller = new TenantCaller($"http://127.0.0.1:{port}", token);
        var flood = new TenantFlood(caller, port, token);
        var callers = Enumerable.Range(0, kind.Callers).Select(_ => Task.Run(() => flood.RepeatAsync(kind.Attempt)));
        await await Task.WhenAny([.. callers, Task.Factory.StartNew(
            flood.Report, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)]);
        return 0;
    }

    private static ByteString Zeros(int count) => ByteString.CopyFrom(new byte[count]);

    /// <summary>Fast enough that the node does not abort it, so its memory stays reserved for four seconds.</summary>
    private static async Task PutSlowlyAsync(TenantCaller caller)
    {
        using var own = caller.ConnectAgain();
        await own.PutSlowlyAsync($"{Prefix}large", Large, pieceBytes: 64 << 10, TimeSpan.FromMilliseconds(250));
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
            catch (Exception e) when (TenantCaller.IsFailure(e) || e is SocketException)
            {
                Interlocked.Increment(ref _refused);
            }
        }
    }

    private async Task HoldWatchersAsync(int count) => _held.Add(await caller.WatchAsync($"{Prefix}watched", count));

    /// <summary>A connection that the node closes later counts as refused too.</summary>
    private async Task HoldConnectionAsync()
    {
        var stream = await ConnectAndReadKeyAsync();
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

    private async Task<Stream> ConnectAndReadKeyAsync()
    {
        var body = $$"""{"key":"{{TenantSetup.Base64(Prefix)}}"}""";
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(IPAddress.Loopback, port);
            await socket.SendAsync(Encoding.ASCII.GetBytes("POST /v3/kv/range HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                + $"Authorization: {token}\r\nContent-Length: {body.Length}\r\n\r\n{body}"));
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
