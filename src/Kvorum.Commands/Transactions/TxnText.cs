using System.Buffers;
using System.Globalization;
using System.Text;
using Kvorum.Client;
using Kvorum.Commands.Keys;

namespace Kvorum.Commands.Transactions;

/// <summary>
/// Parses a transaction in etcdctl's format: conditions, success operations and failure operations, one per line, with
/// a blank line after each part.
/// </summary>
internal sealed class TxnText
{
    private const string WordEnds = " \t\r\n";
    private const string KeyEnds = $"{WordEnds})";

    /// <summary>In a condition, etcdctl also takes Go's raw strings.</summary>
    private const string ConditionQuotes = "\"'`";

    private readonly ArrayBufferWriter<byte> _word = new();
    private readonly string _text;
    private int _at;

    private TxnText(string text) => _text = text;

    private bool IsAtEnd => _at == _text.Length;

    private bool IsAtLineEnd => IsAtEnd || _text[_at] is '\n' or '\r';

    /// <exception cref="UsageException">The input is invalid; the message gives the position.</exception>
    public static TxnPlan Read(string text)
    {
        var reader = new TxnText(text);
        var plan = new TxnPlan(
            reader.ReadPart(reader.ReadCondition), reader.ReadPart(reader.ReadStep), reader.ReadPart(reader.ReadStep));
        while (!reader.IsAtEnd)
        {
            reader.ReadPart<TxnStep>(
                () => throw reader.SyntaxError("the end of input after the failure operations", reader.Rest()));
        }

        return plan;
    }

    private List<T> ReadPart<T>(Func<T> read)
    {
        var items = new List<T>();
        while (!IsAtEnd)
        {
            SkipSpaces();
            if (!IsAtLineEnd)
            {
                items.Add(read());
                SkipSpaces();
                Expect(IsAtLineEnd, "the end of the line");
                SkipLineEnd();
                continue;
            }

            SkipLineEnd();
            break;
        }

        return items;
    }

    /// <summary>
    /// Reads a condition such as mod("key") > "0". The other targets are create, version, value and lease; etcdctl's
    /// abbreviations work too.
    /// </summary>
    private Condition ReadCondition()
    {
        var start = _at;
        while (!IsAtEnd && char.IsAsciiLetter(_text[_at]))
        {
            _at++;
        }

        var target = _text[start.._at];
        if (IsAtEnd || _text[_at] != '(')
        {
            throw SyntaxError(
                "a condition such as mod(\"key\") = \"0\"", Rest(start), start, "; a blank line ends the conditions");
        }

        _at++;
        SkipSpaces();
        var key = ReadWord(KeyEnds, ConditionQuotes);
        SkipSpaces();
        Expect(!IsAtEnd && _text[_at] == ')' && key.Length > 0, "a key and )");
        _at++;
        SkipSpaces();
        var operatorStart = _at;
        while (!IsAtEnd && _text[_at] is '=' or '!' or '<' or '>')
        {
            _at++;
        }

        var how = TxnSyntax.ComparisonOf(_text[operatorStart.._at])
            ?? throw SyntaxError("=, !=, < or >", Rest(operatorStart), operatorStart);
        SkipSpaces();
        var valueStart = _at;
        Expect(!IsAtLineEnd, "a value to compare with");
        var value = ReadWord(quotes: ConditionQuotes);
        return target switch
        {
            "c" or "create" => Condition.CreateRevision(key, Number(), how),
            "m" or "mod" => Condition.ModRevision(key, Number(), how),
            "ver" or "version" => Condition.Version(key, Number(), how),
            "val" or "value" => Condition.Value(key, value, how),
            "lease" => Condition.Lease(key, LeaseOf(value, valueStart), how),
            _ => throw SyntaxError("create, mod, version, value or lease", $"'{target}'", start),
        };

        long Number() => NumberOf(value, 0, valueStart);
    }

    private TxnStep ReadStep()
    {
        var start = _at;
        var name = ReadWord().ToString();
        var words = new List<Bytes>();
        var step = new TxnStep(TxnStepKind.Get, default, IsPrefix: false);
        var hasFlags = true;
        for (SkipSpaces(); !IsAtLineEnd; SkipSpaces())
        {
            var wordStart = _at;
            var isFlag = hasFlags && _text.AsSpan(_at).StartsWith("--");
            var word = ReadWord();
            if (!isFlag)
            {
                words.Add(word);
            }
            else if (word == "--")
            {
                hasFlags = false; // Later words are arguments even if they start with "--".
            }
            else
            {
                step = WithFlag(step, name, word.ToString(), wordStart);
            }
        }

        var (kind, count) = name switch
        {
            "put" => (TxnStepKind.Put, 2),
            "get" => (TxnStepKind.Get, 1),
            "del" => (TxnStepKind.Delete, 1),
            _ => throw SyntaxError(
                "put KEY VALUE, get KEY or del KEY", $"'{name}'", start, "; a blank line ends the operations"),
        };
        if (words.Count != count || (words[0].IsEmpty && !step.IsPrefix))
        {
            throw SyntaxError(
                count == 2 ? "put KEY VALUE" : $"{name} KEY", $"{words.Count} arguments after '{name}'", start);
        }

        return step with { Kind = kind, Key = words[0], Value = count == 2 ? words[1] : default };
    }

    private TxnStep WithFlag(TxnStep step, string name, string flag, int start)
    {
        var equals = flag.IndexOf('=', StringComparison.Ordinal);
        var value = equals < 0 ? "" : flag[(equals + 1)..];
        return (name, equals < 0 ? flag : flag[..equals]) switch
        {
            ("put", "--lease") => step with { LeaseId = LeaseOf(value, start) },
            ("get" or "del", "--prefix") when equals < 0 => step with { IsPrefix = true },
            ("get", "--keys-only") when equals < 0 => step with { IsKeysOnly = true },
            ("get", "--limit") => step with { Limit = NumberOf(value, 1, start) },
            _ => throw SyntaxError(
                "--lease=ID for put, --prefix, --limit=N and --keys-only for get, --prefix for del",
                $"'{flag}'", start),
        };
    }

    /// <summary>
    /// Reads one word. As in etcdctl, a quote has a meaning only as its first character: double quotes allow Go's
    /// escapes, and other quotes are literal.
    /// </summary>
    /// <param name="ends">The characters that may follow the word.</param>
    /// <param name="quotes">The characters that open a quoted word.</param>
    private Bytes ReadWord(string ends = WordEnds, string quotes = "\"'")
    {
        if (!IsAtEnd && quotes.Contains(_text[_at], StringComparison.Ordinal))
        {
            var quoted = ReadQuoted();
            Expect(IsAtEnd || ends.Contains(_text[_at], StringComparison.Ordinal), "the word to end at its quote");
            return quoted;
        }

        var rest = _text.AsSpan(_at);
        var word = rest.IndexOfAny(ends) is >= 0 and var length ? rest[..length] : rest;

        // etcdctl splits a word at a form feed, and drops any white space at the end of a line.
        Expect(!word.Contains('\f') && word.TrimEnd().Length == word.Length, "quotes around a word with white space");
        _at += word.Length;
        var bytes = new byte[Encoding.UTF8.GetByteCount(word)];
        Encoding.UTF8.GetBytes(word, bytes);
        return bytes;
    }

    private Bytes ReadQuoted()
    {
        var start = _at;
        var quote = _text[start];
        ReadOnlySpan<char> stops = [quote, quote == '"' ? '\\' : quote, '\r', '\n'];
        _word.ResetWrittenCount();
        _at++;
        while (true)
        {
            var rest = _text.AsSpan(_at);
            var length = rest.IndexOfAny(stops);
            if (length < 0 || rest[length] is '\r' or '\n')
            {
                throw SyntaxError($"a closing {quote}", "none", start);
            }

            Encoding.UTF8.GetBytes(rest[..length], _word);
            _at += length;
            if (rest[length] == quote)
            {
                _at++;
                return _word.WrittenSpan.ToArray();
            }

            var (read, written) = TxnEscape.Decode(rest[length..], _word.GetSpan(TxnEscape.BytesMax));
            Expect(read > 0, TxnEscape.Forms);
            _word.Advance(written);
            _at += read;
        }
    }

    private long NumberOf(Bytes value, long min, int start) => NumberOf(value.ToString(), min, start);

    private long NumberOf(string value, long min, int start) =>
        long.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number >= min
            ? number
            : throw SyntaxError($"a whole number of {min} or more", $"'{value}'", start);

    private long LeaseOf(Bytes value, int start) => LeaseOf(value.ToString(), start);

    private long LeaseOf(string value, int start) => value == "0" ? 0 : LeaseText.TryParse(value, out var id)
        ? id
        : throw SyntaxError("a hexadecimal lease id", $"'{value}'", start);

    private void SkipSpaces()
    {
        while (!IsAtEnd && _text[_at] is ' ' or '\t')
        {
            _at++;
        }
    }

    private void SkipLineEnd()
    {
        if (!IsAtEnd && _text[_at] == '\r')
        {
            _at++;
        }

        if (!IsAtEnd && _text[_at] == '\n')
        {
            _at++;
        }
    }

    /// <summary>Quotes the rest of the line for an error message.</summary>
    private string Rest(int? start = null)
    {
        const int LengthMax = 40;
        var rest = _text.AsSpan(start ?? _at);
        var end = rest.IndexOfAny('\r', '\n');
        rest = end < 0 ? rest : rest[..end];
        return rest.Length == 0 ? "the end of the line"
            : rest.Length > LengthMax ? $"'{rest[..LengthMax]}…'"
            : $"'{rest}'";
    }

    private void Expect(bool condition, string expected, int? start = null)
    {
        if (!condition)
        {
            throw SyntaxError(expected, Rest(start), start);
        }
    }

    private UsageException SyntaxError(string expected, string found, int? start = null, string hint = "") =>
        TxnSyntax.SyntaxError(_text.AsSpan(0, start ?? _at), expected, found, hint);
}
