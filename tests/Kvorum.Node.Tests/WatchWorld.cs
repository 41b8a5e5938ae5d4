using System.Text;
using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node.Tests;

/// <summary>An applier and a hub, played by hand.</summary>
internal sealed class WatchWorld : IDisposable
{
    private readonly IEngine _engine = MemoryEngine.Create();
    private readonly KvMachine _machine;
    private readonly WatchHub _hub;
    private readonly List<(string Key, string Text, long Revision)> _all = [];
    private bool _isBatchOpen;

    public WatchWorld(int recentEventsMax = WatchLimits.RecentEventsMax, long bytesMax = WatchLimits.RecentBytesMax)
    {
        _machine = new KvMachine(_engine, new KvOptions());
        var readable = new ReadableEngine(_engine) { ResponseBytesMax = 4 * bytesMax };
        _hub = new WatchHub(_engine, readable, recentEventsMax, bytesMax);
    }

    public bool IsKeeping { get; private set; }

    public long Revision => _machine.Revision;

    public Watcher Watch(
        string key, string end, long from, bool skipsPuts = false, bool skipsDeletes = false,
        int historyBytesMax = WatchLimits.BatchBytesMax, Action<Watcher>? onReady = null) =>
        _hub.Add(
            new WatchOptions(Bytes(key), Bytes(end), from)
            {
                SkipsPuts = skipsPuts,
                SkipsDeletes = skipsDeletes,
                HistoryBytesMax = historyBytesMax,
            },
            onReady ?? (static _ => { }));

    public void Put(string key, string value)
    {
        Apply(new Put(Bytes(key), Bytes(value)));
        _all.Add((key, $"{key}={value}@{_machine.Revision}", _machine.Revision));
    }

    public void Delete(string key)
    {
        var before = _machine.Revision;
        Apply(new DeleteRange(Bytes(key), default));
        if (_machine.Revision > before)
        {
            _all.Add((key, $"{key} deleted@{_machine.Revision}", _machine.Revision));
        }
    }

    public void Compact(long revision) => Apply(new Compact(revision));

    public void Maintain()
    {
        while (_engine.DoMaintenance())
        {
        }
    }

    public void Burst(string key, int count)
    {
        for (var i = 0; i < count; i++)
        {
            Put(key, $"{i}");
        }
    }

    public void Write(string key, Random chance)
    {
        if (chance.Next(3) == 0)
        {
            Delete(key);
        }
        else
        {
            Put(key, $"{chance.Next(100)}");
        }
    }

    /// <summary>The batch ends; with <paramref name="turns"/> the hub's worker runs, too.</summary>
    public void Publish(bool turns = true)
    {
        _machine.Publish();
        if (_machine.Written is not null)
        {
            _hub.Publish(_machine.Revision);
        }

        _isBatchOpen = false;
        if (turns)
        {
            _hub.Turn();
        }
    }

    /// <summary>The applier has a turn without work.</summary>
    public void Settle()
    {
        if (!_isBatchOpen)
        {
            Begin();
            _isBatchOpen = false;
        }
    }

    public WatchProgress Take(Watcher watcher, List<string> told)
    {
        var events = new List<KeyEvent>();
        var progress = watcher.Take(events);
        told.AddRange(events.Select(happened => happened.IsDelete
            ? $"{Encoding.UTF8.GetString(happened.Row.Key)} deleted@{happened.Revision}"
            : $"{Encoding.UTF8.GetString(happened.Row.Key)}={Encoding.UTF8.GetString(happened.Row.Value)}"
                + $"@{happened.Revision}"));
        return progress;
    }

    public List<string> TakeAll(Watcher watcher)
    {
        var told = new List<string>();
        Settle();
        _hub.Turn();
        for (var round = 0; round < 1_000 && (watcher.IsReady || round == 0); round++)
        {
            Take(watcher, told);
        }

        return told;
    }

    public List<string> Expected(string key, string end, long from) =>
    [
        .. _all.Where(happened => happened.Revision >= from
                && RangeQuery.Contains(Bytes(key), Bytes(end), Bytes(happened.Key)))
            .Select(happened => happened.Text),
    ];

    public void Dispose() => _engine.Dispose();

    public static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private void Begin()
    {
        IsKeeping = _hub.BeginBatch(_machine.Revision);
        _machine.Written = IsKeeping ? _hub.Written : null;
        _isBatchOpen = true;
    }

    public void Apply(Command command)
    {
        if (!_isBatchOpen)
        {
            Begin();
        }

        var payload = new byte[CommandCodec.Size(command)];
        CommandCodec.Encode(command, payload);
        _machine.Apply(new LogEntry(
            new EntryId(new Term(1), _machine.Applied.Next), EntryKind.Command, payload));
    }
}
