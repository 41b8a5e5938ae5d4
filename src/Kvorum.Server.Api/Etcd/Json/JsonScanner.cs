using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Api.Etcd.Json;

/// <summary>
/// Finds the end of a JSON object that arrives in pieces, looking at each byte once, and bounds its length and its
/// number of values before it is parsed. The parser checks the syntax.
/// </summary>
internal struct JsonScanner(RequestLimits limits)
{
    private int _depth;
    private int _values;
    private bool _isInString;
    private bool _isEscaped;

    /// <summary>The number of bytes scanned so far. Bytes after the end of the JSON object are not counted.</summary>
    public int Length { get; private set; }

    /// <summary>Whether anything other than white space has been scanned.</summary>
    public bool HasText { get; private set; }

    public bool IsComplete { get; private set; }

    /// <exception cref="Kvorum.Protocol.Grpc.GrpcException">The object is too large.</exception>
    public void Scan(ReadOnlySpan<byte> piece)
    {
        HasText = HasText || piece.ContainsAnyExcept(" \t\r\n"u8);
        while (!piece.IsEmpty && !IsComplete)
        {
            var next = _isEscaped ? 0 : piece.IndexOfAny(_isInString ? "\"\\"u8 : "\"{}[],"u8);
            if (next >= 0)
            {
                Step((char)piece[next]);
            }

            var scanned = next < 0 ? piece.Length : next + 1;
            Length += scanned;
            piece = piece[scanned..];
        }

        if (Length > limits.JsonBytes || _values > limits.Fields)
        {
            throw EtcdErrors.RequestTooLarge();
        }
    }

    private void Step(char symbol)
    {
        switch (symbol)
        {
            case var _ when _isEscaped:
                _isEscaped = false;
                break;
            case '\\':
                _isEscaped = true;
                break;
            case '"':
                _isInString = !_isInString;
                break;
            case ',':
                _values++;
                break;
            case '{' or '[':
                _depth++;
                _values++;
                break;
            default:
                _depth--;
                IsComplete = _depth <= 0;
                break;
        }
    }
}
