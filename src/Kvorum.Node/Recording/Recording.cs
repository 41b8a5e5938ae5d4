using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;

namespace Kvorum.Node;

/// <summary>
/// What happened on a node since its process started, as JSON lines (docs/formats.md, Recordings), within
/// <see cref="BytesMax"/>: the oldest messages go first, then the rest. Thread-safe.
/// </summary>
/// <remarks>
/// Given to a node as <see cref="NodeOptions.Recording"/> and kept by its host, so that it outlives a node that is
/// stopped and opened again.
/// </remarks>
public sealed class Recording
{
    /// <summary>
    /// What is kept, in bytes, unless that is more than 1/48 of the memory limit. A node with its usual rates fills it
    /// in more than half an hour.
    /// </summary>
    public const int BytesMax = 16 * 1024 * 1024;

    /// <summary>The largest event, in bytes.</summary>
    public const int EventBytesMax = 64 * 1024;

    /// <summary>The most that one call of <see cref="Read"/> copies, in bytes: meanwhile nothing is recorded.</summary>
    public const int ReadBytesMax = 256 * 1024;

    /// <summary>Messages have a part of their own: however many come, the rest stays.</summary>
    private const int MessageBytesMax = 6 * 1024 * 1024;

    /// <summary>For copies of the notes on elections and failures, which must outlast the routine events.</summary>
    private const int HistoryBytesMax = 2 * EventBytesMax;

    /// <summary>Space for "t", "n", "i" and "k", beside the name of the node.</summary>
    private const int HeadBytes = 256;

    /// <summary>A node tells its whole state at least this often, so that a reader may begin anywhere.</summary>
    private static readonly TimeSpan WholeStateInterval = TimeSpan.FromSeconds(10);

    private static readonly SearchValues<char> KindCharacters = SearchValues.Create("abcdefghijklmnopqrstuvwxyz-");

    private readonly Lock _lock = new();
    private readonly LineRing _messages;
    private readonly LineRing _rest;
    private readonly LineRing _history = new(HistoryBytesMax);
    private readonly TimeProvider _time;
    private readonly DateTimeOffset _origin;
    private readonly byte[] _name;
    private readonly byte[] _head;
    private long _newest;
    private byte[] _whole = [];
    private long _wholeAt = long.MinValue / 2;
    private TaskCompletionSource? _news;
    private int _wasRead;

    public Recording(string node, TimeProvider time)
        : this(
            node, time, DateTimeOffset.UnixEpoch,
            (int)Math.Min(BytesMax, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 96))
    {
    }

    /// <param name="origin">Times are counted from here.</param>
    internal Recording(string node, TimeProvider time, DateTimeOffset origin, int bytesMax)
    {
        ArgumentException.ThrowIfNullOrEmpty(node);
        ArgumentNullException.ThrowIfNull(time);
        _time = time;
        _origin = origin;
        _name = JsonEncodedText.Encode(node).EncodedUtf8Bytes.ToArray();
        _head = new byte[HeadBytes + _name.Length];
        _messages = new LineRing((int)((long)bytesMax * MessageBytesMax / BytesMax));
        _rest = new LineRing(bytesMax - (int)((long)bytesMax * MessageBytesMax / BytesMax));
        _newest = Micros();
    }

    /// <summary>The sequence of the newest event.</summary>
    public long Newest
    {
        get
        {
            lock (_lock)
            {
                return _newest;
            }
        }
    }

    /// <summary>Entries whose index is a multiple of this are timed; 0 while nobody reads the recording.</summary>
    public ulong TimingStride { get; internal set; }

    /// <summary>Adds an event of the host's.</summary>
    /// <param name="kind">Small letters and "-".</param>
    /// <param name="write">Adds fields to the open object that has t, n, i and k already.</param>
    /// <exception cref="ArgumentException">
    /// The event is larger than <see cref="EventBytesMax"/>; nothing of it is kept.
    /// </exception>
    public void Add(string kind, Action<Utf8JsonWriter> write)
    {
        ArgumentException.ThrowIfNullOrEmpty(kind);
        ArgumentNullException.ThrowIfNull(write);
        if (kind.Length > 40 || kind.AsSpan().ContainsAnyExcept(KindCharacters))
        {
            throw new ArgumentException(
                $"Expected at most 40 lowercase letters and '-', found '{kind}'.", nameof(kind));
        }

        var fields = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(fields))
        {
            writer.WriteStartObject();
            write(writer);
            writer.WriteEndObject();
        }

        if (!Fits(fields.WrittenSpan))
        {
            throw new ArgumentException(
                $"Expected an event of at most {EventBytesMax - _head.Length} bytes, found {fields.WrittenCount}.",
                nameof(write));
        }

        Span<byte> word = stackalloc byte[kind.Length];
        Encoding.ASCII.GetBytes(kind, word);
        Add(word, fields.WrittenSpan);
    }

    /// <summary>
    /// Copies whole lines, each with its line feed, with a sequence above <paramref name="after"/>, oldest first: at
    /// most <paramref name="bytesMax"/> and <see cref="ReadBytesMax"/>, but always one if there is one. Returns the
    /// last sequence copied, or <paramref name="after"/>.
    /// </summary>
    public long Read(long after, IBufferWriter<byte> lines, int bytesMax)
    {
        ArgumentNullException.ThrowIfNull(lines);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(bytesMax);
        var room = Math.Min(bytesMax, ReadBytesMax);
        Volatile.Write(ref _wasRead, 1);
        lock (_lock)
        {
            var (message, other) = (_messages.FindAfter(after), _rest.FindAfter(after));
            var last = after;
            while (message < _messages.End || other < _rest.End)
            {
                var isMessage = other == _rest.End
                    || (message < _messages.End && _messages[message].Sequence < _rest[other].Sequence);
                var ring = isMessage ? _messages : _rest;
                ref readonly var line = ref ring[isMessage ? message++ : other++];
                if (line.Length > room && last != after)
                {
                    break;
                }

                ring.CopyTo(line, lines);
                room -= line.Length;
                last = line.Sequence;
            }

            return last;
        }
    }

    /// <summary>
    /// The sequence after which the newest <paramref name="span"/> of events comes. What is read from there begins with
    /// the node's whole state, however long ago it changed.
    /// </summary>
    public long After(TimeSpan span)
    {
        lock (_lock)
        {
            var from = Micros() - (long)span.TotalMicroseconds;
            for (var number = _rest.End - 1; number >= _rest.Begin; number--)
            {
                ref readonly var line = ref _rest[number];
                if (line.IsWhole && line.Micros <= from)
                {
                    return line.Sequence - 1;
                }
            }

            return 0;
        }
    }

    /// <summary>Completes when there is something newer than <paramref name="after"/>.</summary>
    public Task WaitAsync(long after, CancellationToken cancel)
    {
        lock (_lock)
        {
            if (_newest > after)
            {
                return Task.CompletedTask;
            }

            _news ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _news.Task.WaitAsync(cancel);
        }
    }

    internal TimeProvider Time => _time;

    /// <summary>Whether somebody has read since the last call. An open page reads several times a second.</summary>
    internal bool TakeWasRead() => Interlocked.Exchange(ref _wasRead, 0) == 1;

    /// <summary>The next state should be a whole one.</summary>
    internal bool IsWholeStateDue
    {
        get
        {
            lock (_lock)
            {
                return IsOlder(Micros(), WholeStateInterval);
            }
        }
    }

    /// <summary>Adds the replica's state; one that is too large is left out, for the replica must go on.</summary>
    /// <param name="fields">An object with the event's own fields.</param>
    /// <param name="isWhole">It tells everything, not only what has changed.</param>
    internal void AddState(ReadOnlySpan<byte> fields, bool isWhole)
    {
        if (!Fits(fields))
        {
            return;
        }

        lock (_lock)
        {
            Append("state"u8, fields, Micros(), isWhole);
            if (isWhole)
            {
                _whole = fields.ToArray();
            }
        }
    }

    /// <summary>Adds an event of the replica's; one that is too large is left out.</summary>
    /// <param name="fields">An object with the event's own fields.</param>
    /// <param name="isHistory">Also keep it for <see cref="ReadHistory"/>.</param>
    internal void Add(ReadOnlySpan<byte> kind, ReadOnlySpan<byte> fields, bool isHistory = false)
    {
        if (!Fits(fields))
        {
            return;
        }

        lock (_lock)
        {
            var now = Micros();
            if (_whole.Length > 0 && IsOlder(now, 2 * WholeStateInterval))
            {
                // Nobody steps this replica any more; a reader who begins here must still see what became of it.
                Append("state"u8, _whole, now, isWhole: true);
            }

            Append(kind, fields, now, isWhole: false);
            if (isHistory)
            {
                var head = Head(kind, now, _newest, hasFields: fields.Length > 2);
                _history.Add(_newest, now, isWhole: false, head, fields[1..], "\n"u8);
            }
        }
    }

    /// <summary>The lines of the newest notes on elections, failures and membership, however old they are.</summary>
    internal ReadOnlyMemory<byte> ReadHistory()
    {
        var lines = new ArrayBufferWriter<byte>();
        lock (_lock)
        {
            for (var number = _history.Begin; number < _history.End; number++)
            {
                _history.CopyTo(_history[number], lines);
            }
        }

        return lines.WrittenMemory;
    }

    private bool Fits(ReadOnlySpan<byte> fields) => fields.Length <= EventBytesMax - _head.Length;

    /// <summary>The last whole state, by a clock that may have been set back meanwhile.</summary>
    private bool IsOlder(long now, TimeSpan than) => now < _wholeAt || now - _wholeAt >= (long)than.TotalMicroseconds;

    private long Micros() => (_time.GetUtcNow() - _origin).Ticks / TimeSpan.TicksPerMicrosecond;

    private void Append(ReadOnlySpan<byte> kind, ReadOnlySpan<byte> fields, long now, bool isWhole)
    {
        var ring = kind.SequenceEqual("message"u8) ? _messages : _rest;
        var head = Head(kind, now, _newest + 1, hasFields: fields.Length > 2);
        ring.Add(++_newest, now, isWhole, head, fields[1..], "\n"u8);
        _wholeAt = isWhole ? now : _wholeAt;
        _news?.TrySetResult();
        _news = null;
    }

    /// <summary>The object's beginning, up to its first own field.</summary>
    private ReadOnlySpan<byte> Head(ReadOnlySpan<byte> kind, long micros, long sequence, bool hasFields)
    {
        var to = new Text(_head);
        to.Put("{\"t\":"u8);
        to.Put(micros / 1000, "");
        if (micros % 1000 != 0)
        {
            to.Put("."u8);
            to.Put(Math.Abs(micros % 1000), "D3");
        }

        to.Put(",\"n\":\""u8);
        to.Put(_name);
        to.Put("\",\"i\":"u8);
        to.Put(sequence, "");
        to.Put(",\"k\":\""u8);
        to.Put(kind);
        to.Put(hasFields ? "\","u8 : "\""u8);
        return to.Written;
    }

    private ref struct Text(Span<byte> buffer)
    {
        private readonly Span<byte> _buffer = buffer;
        private int _length;

        public readonly ReadOnlySpan<byte> Written => _buffer[.._length];

        public void Put(ReadOnlySpan<byte> text)
        {
            text.CopyTo(_buffer[_length..]);
            _length += text.Length;
        }

        public void Put(long number, string format)
        {
            number.TryFormat(_buffer[_length..], out var written, format, CultureInfo.InvariantCulture);
            _length += written;
        }
    }
}
