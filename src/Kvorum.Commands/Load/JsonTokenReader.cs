using System.Text;
using System.Text.Json;
using Kvorum.Server.Input;

namespace Kvorum.Commands.Load;

/// <summary>Reads JSON of any length from a stream, and holds only one token or value in memory.</summary>
internal sealed class JsonTokenReader : IDisposable
{
    /// <summary>
    /// The maximum size of one JSON value. It fits the largest stored value (32 MiB), even if every byte is written as
    /// a six-character escape.
    /// </summary>
    public const int ValueBytesMax = 256 << 20;

    private const int InitialBufferBytes = 64 << 10;

    private readonly Stream _utf8;
    private readonly bool _isTranscoded;
    private readonly int _valueBytesMax;
    private byte[] _buffer = new byte[InitialBufferBytes];
    private int _start;
    private int _end;
    private bool _isAtEnd;
    private long _consumedLines;

    private JsonReaderState _state = new(new JsonReaderOptions
    {
        AllowTrailingCommas = true,
        CommentHandling = JsonCommentHandling.Skip,
    });

    /// <param name="file">A seekable stream of <see cref="SavedText"/>. It is rewound, and left open.</param>
    public JsonTokenReader(Stream file, int valueBytesMax = ValueBytesMax)
    {
        var encoding = SavedText.SeekToText(file);
        _valueBytesMax = valueBytesMax;
        _isTranscoded = encoding is not UTF8Encoding;
        _utf8 = _isTranscoded ? Encoding.CreateTranscodingStream(file, encoding, Encoding.UTF8, leaveOpen: true) : file;
    }

    /// <summary>The line on which the last token or value began, counted from 1.</summary>
    public long Line { get; private set; } = 1;

    /// <summary>The last property name that <see cref="ReadToken"/> has read.</summary>
    public string PropertyName { get; private set; } = "";

    /// <returns><see cref="JsonTokenType.None"/> at the end of the document.</returns>
    public JsonTokenType ReadToken()
    {
        while (true)
        {
            var reader = CreateReader();
            var hasToken = reader.Read();
            if (hasToken)
            {
                Consume(ref reader, reader.TokenStartIndex);
                if (reader.TokenType is JsonTokenType.PropertyName)
                {
                    PropertyName = Encoding.UTF8.GetString(reader.ValueSpan);
                }

                return reader.TokenType;
            }

            if (_isAtEnd)
            {
                return JsonTokenType.None;
            }

            Refill();
        }
    }

    /// <summary>Reads the whole value of a property, or the next element of an array.</summary>
    /// <returns>Null at the end of an array.</returns>
    public JsonElement? ReadValue()
    {
        while (true)
        {
            var reader = CreateReader();
            var hasToken = reader.Read();
            var start = reader.TokenStartIndex;
            JsonElement? value = null;
            var isComplete = hasToken
                && (reader.TokenType is JsonTokenType.EndArray || JsonElement.TryParseValue(ref reader, out value));
            if (isComplete)
            {
                Consume(ref reader, start);
                return value;
            }

            Refill();
        }
    }

    public void Dispose()
    {
        if (_isTranscoded)
        {
            _utf8.Dispose();
        }
    }

    private Utf8JsonReader CreateReader() => new(_buffer.AsSpan(_start.._end), _isAtEnd, _state);

    private void Consume(ref Utf8JsonReader reader, long tokenStart)
    {
        var consumed = _buffer.AsSpan(_start, (int)reader.BytesConsumed);
        Line = _consumedLines + consumed[..(int)tokenStart].Count((byte)'\n') + 1;
        _consumedLines += consumed.Count((byte)'\n');
        _start += consumed.Length;
        _state = reader.CurrentState;
    }

    /// <summary>
    /// Moves the unread bytes to the front of the buffer, and fills the rest from the stream. The buffer is doubled
    /// first if the unread bytes fill it.
    /// </summary>
    private void Refill()
    {
        var unread = _buffer.AsSpan(_start.._end);
        if (_isAtEnd)
        {
            throw new InvalidDataException("expected more JSON, found the end of the file.");
        }

        if (unread.Length >= _valueBytesMax)
        {
            throw new InvalidDataException($"expected at most {_valueBytesMax} bytes of JSON per entry, found more.");
        }

        if (unread.Length == _buffer.Length)
        {
            _buffer = new byte[2 * _buffer.Length];
        }

        unread.CopyTo(_buffer);
        var free = _buffer.AsSpan(unread.Length);
        var count = _utf8.ReadAtLeast(free, free.Length, throwOnEndOfStream: false);
        _isAtEnd = count < free.Length;
        _start = 0;
        _end = unread.Length + count;
    }
}
