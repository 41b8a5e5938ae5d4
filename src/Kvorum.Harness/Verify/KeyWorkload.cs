using System.Collections.Concurrent;
using System.Diagnostics;
using Kvorum.Commands.Up;
using Kvorum.Simulator;

namespace Kvorum.Harness.Verify;

/// <summary>
/// Runs one round's concurrent reads, writes and transactions under a key prefix, and records their history.
/// </summary>
internal sealed class KeyWorkload(ProcessCluster cluster, RunStatistics statistics, string prefix, int rate)
{
    /// <summary>
    /// The maximum number of operations per round. This also bounds the memory used by the recorded history, because
    /// most values are short or are recorded as hashes.
    /// </summary>
    public const int OperationsMax = 20_000;

    private const int OperationsPerList = 500;
    private const int Registers = 5;
    private const int LargeValuesMax = 16;
    private const int LargeBytesMax = 1_400_000;
    private const int SizedValuesMax = 100;

    /// <summary>
    /// The minimum size of a random value. It gives enough hex digits for values to be unique, which the checkers
    /// require.
    /// </summary>
    private const int SizedBytesMin = 15;

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentQueue<Operation> _history = [];
    private readonly ConcurrentDictionary<string, string?> _lastWritten = [];
    private int _started;
    private int _largeValues;
    private int _sizedValues;
    private int _grpcResponses;
    private int _restResponses;

    /// <summary>Successful operations by protocol.</summary>
    public (int Grpc, int Http) Responses => (_grpcResponses, _restResponses);

    public bool HasLargeValues { get; set; }

    public IReadOnlyList<Operation> History =>
        [.. _history.OrderBy(operation => operation.Invoked).Select((operation, i) => operation with { Number = i })];

    private long Microseconds => (long)_clock.Elapsed.TotalMicroseconds;

    /// <summary>
    /// Starts the clients. Each node gets one client that only reads, so that reads continue while writes are blocked.
    /// </summary>
    /// <param name="finish">Stops the clients after their current operation.</param>
    public Task[] Start(Random random, CancellationToken finish, CancellationToken cancel)
    {
        (LocalNode? Node, bool Writes)[] clients =
        [
            (null, true), (null, true),
            .. cluster.Nodes.SelectMany(node => new[] { (node, true), (node, true), (node, false) }),
        ];
        return [.. clients.Select(async (client, id) =>
        {
            var own = new Random(random.Next());
            while (!finish.IsCancellationRequested)
            {
                var n = Interlocked.Increment(ref _started);
                if (n > OperationsMax)
                {
                    break;
                }

                var pause = Task.Delay(TimeSpan.FromSeconds(own.NextDouble() * 2 * clients.Length / rate), finish);
                var isRest = client.Node is not null && own.Next(2) == 0;
                await RunAsync(id, client.Node, isRest, Generate(own, n, client.Writes, isRest), cancel);
                await pause.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        })];
    }

    private static bool TryReserve(ref int used, int max) => Interlocked.Increment(ref used) <= max;

    private Step[] Generate(Random random, int number, bool writes, bool isRest)
    {
        var register = random.Next(Registers);
        var side = random.Next(2);
        var key = $"{prefix}k{register}";
        var other = $"{prefix}k{(register + 1) % Registers}";
        var lists = $"{prefix}list{number / OperationsPerList}-";
        var list = lists + side;
        var otherList = lists + (1 - side);
        if (HasLargeValues && random.Next(4) == 0 && TryReserve(ref _largeValues, LargeValuesMax))
        {
            return Sized("large", SizeScale.Draw(random, WatchEvent.VerbatimBytesMax, LargeBytesMax));
        }

        if (random.Next(10) == 0 && TryReserve(ref _sizedValues, SizedValuesMax))
        {
            return Sized("sized", SizeScale.Draw(random, SizedBytesMin, WatchEvent.VerbatimBytesMax));
        }

        // etcd's gRPC API has no append. The append cases (8 to 11) come last, so gRPC clients skip them by drawing a
        // number below 8.
        return random.Next(!writes ? 3 : isRest ? 12 : 8) switch
        {
            0 => [Read(key)],
            1 => [Read(key), Read(other)],
            2 => [Read(list), Read(otherList)],
            3 => [Write(key)],
            4 => [Read(key), Write(key), Write(other)],
            5 => [new(StepKind.Delete, key, null, null), Write(other)],
            6 or 7 => [new(StepKind.CompareValue, key, _lastWritten.GetValueOrDefault(key), null), Write(key)],
            8 or 9 => [Append(list)],
            10 => [Read(otherList), Append(list)],
            _ => [Append(list), Append(otherList)],
        };

        Step[] Sized(string name, int bytes) =>
            [writes ? Write(prefix + name) with { Argument = random.GetHexString(bytes) } : Read(prefix + name)];

        static Step Read(string name) => new(StepKind.Read, name, null, null);
        Step Write(string name) => new(StepKind.Write, name, $"v{number}", null);
        Step Append(string name) => new(StepKind.Append, name, $"v{number}".PadRight(random.Next(100), '.'), null);
    }

    private async Task RunAsync(int client, LocalNode? node, bool isRest, Step[] steps, CancellationToken cancel)
    {
        var invoked = Microseconds;
        var (outcome, revision, succeeded) = await (node is not null && isRest
            ? KeyRequests.SendRestAsync(cluster.Http, node.ClientUrl, steps, cancel)
            : KeyRequests.SendGrpcAsync(node is null ? cluster.Client : cluster.Pinned[node], steps, cancel));
        var returned = Microseconds + 1;
        var isWrite = steps.Any(step => step.Kind is not StepKind.Read);
        steps = [.. steps.Select(step =>
            step.Argument is null ? step : step with { Argument = WatchEvent.Digest(step.Argument) })];
        foreach (var step in steps.Where(step => succeeded && step.Kind is StepKind.Write or StepKind.Delete))
        {
            _lastWritten[step.Key] = step.Argument;
        }

        _history.Enqueue(new Operation(
            0, client, invoked, outcome is OperationOutcome.Unknown ? long.MaxValue : returned, outcome, revision,
            isWrite, IsLocal: false, succeeded || outcome is not OperationOutcome.Done, steps));
        statistics.Record(TimeSpan.FromMicroseconds(returned - invoked), outcome is OperationOutcome.Done, isWrite);
        if (outcome is OperationOutcome.Done)
        {
            Interlocked.Increment(ref isRest ? ref _restResponses : ref _grpcResponses);
        }
    }
}
