using System.Globalization;
using System.Text;
using System.Text.Json;
using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Simulator;

/// <summary>
/// Runs five simulated nodes under the control of input commands, instead of a generated simulation plan. web/recorder
/// uses it to record the dashboard's guided tours.
/// </summary>
/// <remarks>
/// Each input line is a command and its arguments; the first is "begin SEED MUTANT ENTRIES_PER_MESSAGE". The output is
/// a recording, in which a line of kind "ready" ends the response to each command. Times are in microseconds.
/// </remarks>
public sealed class ScriptedRun
{
    private const int Voters = 5;

    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(5);

    private readonly Stream _output;
    private readonly MemoryStream _recorded;
    private readonly SimWorld _world;
    private readonly SimNetwork _network;
    private readonly SimNode[] _nodes;
    private readonly List<WorldObserver> _observers;
    private readonly InvariantChecker _rules;
    private bool _isViolated;

    private ScriptedRun(Stream output, MemoryStream recorded, ulong seed, int entriesPerMessage)
    {
        var settings = new SimSettings
        {
            Voters = Voters,
            NewBuilds = Voters + 1,
            AppendEntriesMax = entriesPerMessage,
            DelayMin = 4_000,
            SyncMean = 1_000,
            SnapshotLogBytes = 16 * 1024,
            SnapshotChunkBytesMax = 1024,
            TrailingEntries = 4,
        };
        _output = output;
        _recorded = recorded;
        _world = new SimWorld(seed, trace: null);
        _rules = new InvariantChecker(settings);
        _observers = [new RunRecorder(settings, _recorded, $"seed {seed}") { IsExact = true }, _rules];
        var around = new SimEnvironment(_world, settings, _observers, Violate, Voters + 1);
        _network = around.Network;
        _nodes = around.Nodes;
        Array.ForEach(_nodes, node => node.Start());
    }

    /// <summary>Follows commands until the input ends.</summary>
    /// <exception cref="FormatException">A line is not a command.</exception>
    public static void Serve(TextReader commands, Stream output)
    {
        ArgumentNullException.ThrowIfNull(commands);
        using var recorded = new MemoryStream();
        ScriptedRun? run = null;
        while (commands.ReadLine()?.Split(' ') is { } words)
        {
            if (words is ["begin", var seed, var mutant, var entries])
            {
                MutantCatalog.SwitchOn(Number(mutant));
                run = new ScriptedRun(output, recorded, (ulong)Number(seed), Number(entries));
            }
            else
            {
                (run ?? throw new FormatException($"Expected 'begin', found '{words[0]}'.")).Execute(words);
            }

            run.Respond();
        }
    }

    private static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private SimNode Node(string name) => _nodes[Number(name[1..]) - 1];

    private SimProcess Process(string name) =>
        Node(name).Process ?? throw new FormatException($"Expected a running node, found {name} down.");

    private void Execute(string[] words)
    {
        // Advance the clock so that the command's timestamp is later than all recorded events.
        RunUntil(_world.Now + 1);
        switch (words)
        {
            case ["run", var span]:
                RunToNextRecord(_world.Now + Number(span));
                break;
            case ["block" or "open", var from, var to]:
                _network.Block(Node(from).NodeSlot, Node(to).NodeSlot, words[0] == "block", isNoticed: false);
                break;
            case ["delay", var from, var to, var time]:
                _network.SetDistance(Node(from).NodeSlot, Node(to).NodeSlot, Number(time));
                break;
            case ["slow-disk", var node, var time]:
                Node(node).Speed.SyncExtra = Number(time);
                break;
            case ["stop", var node]:
                Node(node).StopGracefully();
                break;
            case ["kill", var node]:
                Node(node).Crash(CrashKeeps.Nothing);
                break;
            case ["start", var node]:
                Node(node).Start();
                break;
            case ["campaign" or "candidate", var node]:
                Process(node).Kvorum.Campaign(words[0] == "candidate");
                break;
            case ["put", var id, var node, var key, var value]:
                Request(id, node).Begin(new Put(Bytes(key), Bytes(value)), null, 0, false, RequestTimeout);
                break;
            case ["get" or "get-local", var id, var node, var key]:
                var query = new RangeQuery(Bytes(key), default);
                Request(id, node).Begin(null, query, 0, isLocal: words[0] != "get", RequestTimeout);
                break;
            case ["add" or "remove", var node, var through]:
                ChangeMembers(words[0] == "add", node, through);
                break;
            default: throw new FormatException($"Expected a command, found '{string.Join(' ', words)}'.");
        }

        RunUntil(_world.Now);
    }

    private void ChangeMembers(bool adds, string name, string through)
    {
        var node = Node(name);
        var id = (ulong)node.NodeSlot;
        node.IsInUse = true;
        node.Start();
        var change = adds
            ? new MemberChange(MemberChangeKind.Add, id, new MemberAddress(id, name, "", []))
            : new MemberChange(MemberChangeKind.Remove, id, null);
        _ = Process(through).Kvorum.ChangeMembersAsync(change, false, RequestTimeout, CancellationToken.None);
    }

    private SimRequest Request(string id, string node) => new(Process(node), response => Record("response", json =>
    {
        json.WriteString("id"u8, id);
        json.WriteString("outcome"u8, response.Outcome.ToString());
        json.WriteString("value"u8, response.Range?.Rows is [var row] ? Encoding.UTF8.GetString(row.Value) : null);
    }));

    private void RunToNextRecord(long limit)
    {
        while (_recorded.Length == 0 && _world.Now < limit)
        {
            RunUntil(Math.Min(limit, _world.NextAt));
        }
    }

    private void RunUntil(long time)
    {
        while (_world.NextAt <= time)
        {
            _world.RunNext();
            if (_isViolated)
            {
                // Stop checking invariants: the checker's state is invalid after a violation.
                _observers.Remove(_rules);
            }
        }

        _world.SkipTo(time);
    }

    private void Violate(string rule, string explanation)
    {
        if (!_isViolated)
        {
            _isViolated = true;
            Record("violation", json =>
            {
                json.WriteString("invariant"u8, rule);
                json.WriteString("text"u8, explanation);
            });
        }
    }

    private void Respond()
    {
        Record("ready", static _ => { });
        _recorded.WriteTo(_output);
        _recorded.SetLength(0);
        _output.Flush();
    }

    private void Record(string kind, Action<Utf8JsonWriter> write)
    {
        using (var json = new Utf8JsonWriter(_recorded))
        {
            json.WriteStartObject();
            json.WriteNumber("t"u8, _world.Now / 1000m);
            json.WriteString("k"u8, kind);
            write(json);
            json.WriteEndObject();
        }

        _recorded.WriteByte((byte)'\n');
    }
}
