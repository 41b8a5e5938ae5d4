using System.CommandLine;
using System.Net;
using System.Net.Security;
using Kvorum.Commands;
using Kvorum.Commands.Client;
using Kvorum.Commands.Serve;

namespace Kvorum.Harness.Bench;

/// <summary>The options of 'kvorum bench'.</summary>
internal sealed class BenchOptions
{
    private const string EtcdProtocol = "etcd";
    private const string RestProtocol = "rest";

    private readonly Option<string> _operation = Text(
        "--op", "WHAT",
        "put; range (linearizable); range-local (possibly stale); txn (write if the key exists); watch (one "
            + "writer, all clients watch); mixed (20% puts, 80% ranges); fill (every key once).",
        "put");

    private readonly Option<string> _clients = Text(
        "--clients", "LIST", "Numbers of concurrent clients; one measurement for each.", "1,64,1000");

    private readonly Option<string> _seconds = Text(
        "--seconds", "N", "Length of each measurement, after a second of warm-up.", "5");

    private readonly Option<string?> _total = Optional(
        "--total", "N", "Measure N calls, without warm-up, instead of a duration.");

    private readonly Option<string> _keys = Text("--keys", "N", "Number of distinct keys.", "100000");

    private readonly Option<string> _valueBytes = Text(
        "--value-size", "BYTES", "Size of each value; keys have 16 bytes.", "256");

    private readonly Option<string> _rangeKeys = Text(
        "--range-keys", "N", "Keys per range read, starting at a random key.", "1");

    private readonly Option<bool> _isFilled = new("--filled")
    {
        Description = "Skip prefilling; the keys exist already (--op fill).",
    };

    private readonly Option<string?> _endpoints = Optional(
        "--endpoints", "URLS", "Comma-separated client URLs of a running cluster to benchmark.");

    private readonly Option<string> _protocol = Text(
        "--protocol", "WHICH", "With --endpoints: etcd (gRPC; also works with etcd) or rest (HTTP/1.1).", EtcdProtocol);

    private readonly Option<string?> _connections = Optional(
        "--connections", "N", "With --endpoints: number of connections that the clients share.");

    private readonly Option<string?> _pids = Optional(
        "--pids", "LIST", "With --endpoints: server process ids, to measure their CPU time per call.");

    private readonly Option<string?> _via = Optional(
        "--via", "WHICH",
        "leader, or any, which spreads clients over all nodes. Default: any with --endpoints, otherwise leader.");

    private readonly Option<string> _output = OutputFormat.Option();

    private readonly Option<string> _directory = Text(
        "--data-dir", "DIR", "Without --endpoints: where to create the temporary data directory.", ".");

    private readonly Option<string?> _startUp = new("--start-up")
    {
        Description = "Write N keys (default 1000000), then measure memory per key and a node's restart time.",
        HelpName = "N",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private readonly TlsOptions _tls = new();
    private readonly LoginOptions _login = new();

    public BenchOptions()
    {
        _operation.AcceptOnlyFromAmong("put", "range", "range-local", "txn", "watch", "mixed", "fill");
        _protocol.AcceptOnlyFromAmong(EtcdProtocol, RestProtocol);
        _via.AcceptOnlyFromAmong("leader", "any");
    }

    public void AddTo(Command command)
    {
        foreach (var option in (Option[])
            [
                _operation, _clients, _seconds, _total, _keys, _valueBytes, _rangeKeys, _isFilled, _endpoints,
                _protocol, _connections, _pids, _via, _directory, _startUp, _output,
            ])
        {
            command.Add(option);
        }

        _tls.AddTo(command);
        _login.AddTo(command);
    }

    public BenchSettings Settings(ParseResult parsed)
    {
        var operation = Enum.Parse<LoadOperation>(
            parsed.GetRequiredValue(_operation).Replace("-", "", StringComparison.Ordinal), ignoreCase: true);
        var isLocal = parsed.GetValue(_endpoints) is null;
        if (operation is LoadOperation.Watch && (isLocal || IsRest(parsed)))
        {
            throw new UsageException("--op watch: requires --endpoints and --protocol etcd");
        }

        if (IsRest(parsed) && (operation is LoadOperation.Txn || parsed.GetValue(_via) is "leader"))
        {
            throw new UsageException("--protocol rest: does not support --op txn or --via leader");
        }

        var rangeKeys = Number("--range-keys", parsed.GetRequiredValue(_rangeKeys), BenchSettings.RangeKeysMax);
        if (IsRest(parsed) && rangeKeys != 1)
        {
            throw new UsageException("--protocol rest: does not support --range-keys");
        }

        var keys = Number("--keys", parsed.GetRequiredValue(_keys), BenchSettings.KeysMax);
        var total = parsed.GetValue(_total) is { } text ? Number("--total", text, BenchSettings.TotalMax) : (int?)null;
        return new BenchSettings(
            operation,
            Numbers("--clients", parsed.GetRequiredValue(_clients), BenchSettings.ClientsMax),
            TimeSpan.FromSeconds(
                Number("--seconds", parsed.GetRequiredValue(_seconds), BenchSettings.SecondsMax, Amount.Seconds)),
            keys,
            Number("--value-size", parsed.GetRequiredValue(_valueBytes), BenchSettings.ValueBytesMax, Amount.Bytes))
        {
            Total = operation is LoadOperation.Fill ? keys : total,
            IsFilled = parsed.GetValue(_isFilled),
            RangeKeys = rangeKeys,
            Connections = parsed.GetValue(_connections) is { } connections
                ? Number("--connections", connections, BenchSettings.ConnectionsMax)
                : null,
            Pids = parsed.GetValue(_pids) is { } pids ? Numbers("--pids", pids, int.MaxValue) : [],
            ViaLeader = (parsed.GetValue(_via) ?? (isLocal ? "leader" : "any")) == "leader",
        };
    }

    public string Format(ParseResult parsed) => parsed.GetRequiredValue(_output);

    /// <summary>Whether the load uses HTTP/1.1 instead of gRPC.</summary>
    public bool IsRest(ParseResult parsed) => parsed.GetRequiredValue(_protocol) == RestProtocol;

    public string Directory(ParseResult parsed) => PathArgument.Read("--data-dir", parsed.GetRequiredValue(_directory));

    public SslClientAuthenticationOptions Tls(ParseResult parsed) => _tls.Read(parsed);

    public NetworkCredential? Login(ParseResult parsed) => _login.Read(parsed);

    /// <summary>The URLs from --endpoints; null if the option is absent.</summary>
    public IReadOnlyList<Uri>? Endpoints(ParseResult parsed)
    {
        if (parsed.GetValue(_endpoints) is not { } text)
        {
            return null;
        }

        try
        {
            return _tls.Endpoints(parsed, text, _tls.IsGiven(parsed));
        }
        catch (FormatException e)
        {
            throw new UsageException($"--endpoints: expected {e.Message}, found '{text}'");
        }
    }

    /// <summary>The number of keys for --start-up; null if the option is absent.</summary>
    public int? StartUpKeys(ParseResult parsed, int withoutNumber) => parsed.GetResult(_startUp) is null
        ? null
        : parsed.GetValue(_startUp) is { } text ? Number("--start-up", text, BenchSettings.KeysMax) : withoutNumber;

    private static int[] Numbers(string flag, string text, int max) =>
        [.. text.Split(',').Select(part => Number(flag, part.Trim(), max))];

    private static int Number(string flag, string text, int max, Func<string, long, long, long>? read = null)
    {
        try
        {
            return (int)(read ?? Amount.Count)(text, 1, max);
        }
        catch (FormatException e)
        {
            throw new UsageException($"{flag}: expected {e.Message}, found '{text}'");
        }
    }

    private static Option<string> Text(string name, string helpName, string description, string value) => new(name)
    {
        Description = description,
        HelpName = helpName,
        DefaultValueFactory = _ => value,
    };

    private static Option<string?> Optional(string name, string helpName, string description) => new(name)
    {
        Description = description,
        HelpName = helpName,
    };
}
