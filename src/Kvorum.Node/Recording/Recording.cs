using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;

namespace Kvorum.Node;

/// <summary>
/// A node's recent events, as JSON lines (docs/layouts.md, Recordings). It keeps up to <see cref="BytesMax"/>, and
/// evicts the oldest peer messages separately from other events. Thread-safe.
/// </summary>
/// <remarks>
/// The host creates the recording and passes it to a node as <see cref="NodeOptions.Recording"/>. It therefore survives
/// when the node is stopped and opened again.
/// </remarks>
internal sealed class Recording
{
    /// <summary>
    /// The recording's maximum size in bytes. The actual capacity is this or 1/96 of the available memory, whichever is
    /// less. At typical event rates, this size holds more than half an hour of events.
    /// </summary>
    public const int BytesMax = 16 * 1024 * 1024;

    /// <summary>The largest event, in bytes.</summary>
    public const int EventBytesMax = 64 * 1024;

    /// <summary>
    /// The maximum number of bytes that one call of <see cref="Read"/> copies. It is limited because no events can be
    /// recorded during the copy.
    /// </summary>
    public const int ReadBytesMax = 256 * 1024;

    /// <summary>
    /// The part of the capacity, in bytes, that is set aside for peer messages. They have their own buffer, so that
    /// they cannot evict other events.
    /// </summary>
    private const int MessageBytesMax = 6 * 1024 * 1024;

    /// <summary>
    /// The size of the separate buffer that keeps copies of election and failure events, so that they remain available
    /// after routine events have been overwritten.
    /// </summary>
    private const int HistoryBytesMax = 2 * EventBytesMax;

    /// <summary>
    /// The bytes reserved for the JSON fields that every event has ("t", "n", "i" and "k"), not counting the node's
    /// name.
    /// </summary>
    private const int HeadBytes = 256;

    /// <summary>The interval at which a node records its full state, so that a reader can start at any point.</summary>
    private static readonly TimeSpan FullStateInterval = TimeSpan.FromSeconds(10);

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
    private byte[] _fullState = [];
    private long _fullAt = long.MinValue / 2;
    private TaskCompletionSource? _news;
    private int _wasRead;

    public Recording(string node, TimeProvider time)
        : this(
            node, time, DateTimeOffset.UnixEpoch,
            (int)Math.Min(BytesMax, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 96))
    {
    }

    /// <param name="origin">The time that timestamps are relative to.</param>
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

    /// <summary>The sequence number of the newest event.</summary>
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

    /// <summary>
    /// The sampling interval for measuring the latency of log entries: an entry is timed if its index is a multiple of
    /// this value. It is 0, for no timing, while nobody reads the recording.
    /// </summary>
    public ulong TimingStride { get; internal set; }

    /// <summary>Adds an event that comes from the server hosting the node, not from the replica.</summary>
    /// <param name="kind">The event's kind, in lowercase letters and "-".</param>
    /// <param name="write">
    /// Writes the JSON fields that are specific to this event. The common fields (t, n, i and k) are added
    /// automatically.
    /// </param>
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
    /// Copies the lines with a sequence number above <paramref name="after"/>, oldest first and with their line feeds.
    /// It stops at <paramref name="bytesMax"/> or <see cref="ReadBytesMax"/>, but copies at least one available line.
    /// Returns the last sequence number copied, or <paramref name="after"/>.
    /// </summary>
    public long Read(long after, IBufferWriter<byte> lines, int bytesMax)
    {
        ArgumentNullException.ThrowIfNull(lines);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(bytesMax);
        var bytesLeft = Math.Min(bytesMax, ReadBytesMax);
        Volatile.Write(ref _wasRead, 1);
        lock (_lock)
        {
            var message = _messages.FindAfter(after);
            var other = _rest.FindAfter(after);
            var last = after;
            while (message < _messages.End || other < _rest.End)
            {
                var isMessage = other == _rest.End
                    || (message < _messages.End && _messages[message].Sequence < _rest[other].Sequence);
                var ring = isMessage ? _messages : _rest;
                ref readonly var line = ref ring[isMessage ? message : other];
                if (isMessage)
                {
                    message++;
                }
                else
                {
                    other++;
                }

                if (line.Length > bytesLeft && last != after)
                {
                    break;
                }

                ring.CopyTo(line, lines);
                bytesLeft -= line.Length;
                last = line.Sequence;
            }

            return last;
        }
    }

    /// <summary>
    /// Returns the sequence number to pass to <c>Read</c> as <c>after</c>, in order to get the events of at least the
    /// last <paramref name="span"/>, starting with a full state. Returns 0 if no recorded full state is that old.
    /// </summary>
    public long After(TimeSpan span)
    {
        lock (_lock)
        {
            var from = Micros() - (long)span.TotalMicroseconds;
            for (var number = _rest.End - 1; number >= _rest.Begin; number--)
            {
                ref readonly var line = ref _rest[number];
                if (line.IsFull && line.Micros <= from)
                {
                    return line.Sequence - 1;
                }
            }

            return 0;
        }
    }

    /// <summary>Completes when there is an event with a sequence number above <paramref name="after"/>.</summary>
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

    /// <summary>
    /// Whether the recording was read since the last call. An open dashboard reads it several times a second.
    /// </summary>
    internal bool TakeWasRead() => Interlocked.Exchange(ref _wasRead, 0) == 1;

    /// <summary>Whether the next recorded state should be a full one rather than a delta.</summary>
    internal bool IsFullStateDue
    {
        get
        {
            lock (_lock)
            {
                return IsOlder(Micros(), FullStateInterval);
            }
        }
    }

    /// <summary>
    /// Records the replica's state. A state that is too large is silently skipped, because throwing an exception would
    /// stop the replica.
    /// </summary>
    /// <param name="fields">A JSON object with the fields that are specific to this event.</param>
    /// <param name="isFull">Whether this is the full state rather than a delta.</param>
    internal void AddState(ReadOnlySpan<byte> fields, bool isFull)
    {
        if (!Fits(fields))
        {
            return;
        }

        lock (_lock)
        {
            Append("state"u8, fields, Micros(), isFull);
            if (isFull)
            {
                _fullState = fields.ToArray();
            }
        }
    }

    /// <summary>Adds an event of the replica, unless it is too large.</summary>
    /// <param name="fields">A JSON object with the fields that are specific to this event.</param>
    /// <param name="isHistory">Whether to also keep the event for <see cref="ReadHistory"/>.</param>
    internal void Add(ReadOnlySpan<byte> kind, ReadOnlySpan<byte> fields, bool isHistory = false)
    {
        if (!Fits(fields))
        {
            return;
        }

        lock (_lock)
        {
            var now = Micros();
            if (_fullState.Length > 0 && IsOlder(now, 2 * FullStateInterval))
            {
                // The replica has not recorded a full state for a long time. Repeat the last one, so that a reader of
                // the recording can start from this point.
                Append("state"u8, _fullState, now, isFull: true);
            }

            Append(kind, fields, now, isFull: false);
            if (isHistory)
            {
                var head = Head(kind, now, _newest, hasFields: fields.Length > 2);
                _history.Add(_newest, now, isFull: false, head, fields[1..], "\n"u8);
            }
        }
    }

    /// <summary>
    /// Returns the lines of the latest election, failure and membership events, however old they are.
    /// </summary>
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

    /// <summary>Whether the last full state is older than the given age, or the clock was set back since.</summary>
    private bool IsOlder(long now, TimeSpan than) => now < _fullAt || now - _fullAt >= (long)than.TotalMicroseconds;

    private long Micros() => (_time.GetUtcNow() - _origin).Ticks / TimeSpan.TicksPerMicrosecond;

    private void Append(ReadOnlySpan<byte> kind, ReadOnlySpan<byte> fields, long now, bool isFull)
    {
        var ring = kind.SequenceEqual("message"u8) ? _messages : _rest;
        var head = Head(kind, now, _newest + 1, hasFields: fields.Length > 2);
        ring.Add(++_newest, now, isFull, head, fields[1..], "\n"u8);
        _fullAt = isFull ? now : _fullAt;
        _news?.TrySetResult();
        _news = null;
    }

    /// <summary>Formats the start of an event's JSON object, with the fields that all events have.</summary>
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
