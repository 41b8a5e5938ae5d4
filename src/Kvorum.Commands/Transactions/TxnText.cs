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
        var key = ReadWord(end: ')');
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
        var value = ReadWord();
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
    /// Reads one word, up to an unquoted <paramref name="end"/>. Double quotes allow escapes; single quotes are
    /// literal.
    /// </summary>
    private Bytes ReadWord(char end = ' ')
    {
        var word = new MemoryStream();
        while (!IsAtLineEnd && _text[_at] != end && !(end == ' ' && _text[_at] == '\t'))
        {
            var quote = _text[_at];
            if (quote is not ('"' or '\''))
            {
                var length = char.IsHighSurrogate(quote) && _at + 1 < _text.Length ? 2 : 1;
                word.Write(Encoding.UTF8.GetBytes(_text, _at, length));
                _at += length;
                continue;
            }

            var start = _at++;
            while (!IsAtLineEnd && _text[_at] != quote)
            {
                ReadQuoted(word, hasEscapes: quote == '"');
            }

            if (IsAtLineEnd)
            {
                throw SyntaxError($"a closing {quote}", "none", start);
            }

            _at++;
        }

        return word.ToArray();
    }

    private void ReadQuoted(MemoryStream word, bool hasEscapes)
    {
        if (!hasEscapes || _text[_at] != '\\')
        {
            var length = char.IsHighSurrogate(_text[_at]) && _at + 1 < _text.Length ? 2 : 1;
            word.Write(Encoding.UTF8.GetBytes(_text, _at, length));
            _at += length;
            return;
        }

        var start = _at;
        _at++;
        var escape = ' ';
        if (!IsAtLineEnd)
        {
            escape = _text[_at];
            _at++;
        }

        switch (escape)
        {
            case 'n':
                word.WriteByte((byte)'\n');
                break;
            case 'r':
                word.WriteByte((byte)'\r');
                break;
            case 't':
                word.WriteByte((byte)'\t');
                break;
            case '\\' or '"' or '\'':
                word.WriteByte((byte)escape);
                break;
            case 'x':
                word.WriteByte((byte)Hexadecimal(2, start));
                break;
            case 'u':
                var code = Hexadecimal(4, start);
                word.Write(Encoding.UTF8.GetBytes($"{(Rune.IsValid(code) ? new Rune(code) : Rune.ReplacementChar)}"));
                break;
            default:
                throw SyntaxError(@"\n, \r, \t, \\, \"", \xNN or \uNNNN", Rest(start), start);
        }
    }

    private int Hexadecimal(int digits, int start)
    {
        var text = _text.AsSpan(_at, Math.Min(digits, _text.Length - _at));
        if (text.Length < digits
            || !int.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var number))
        {
            throw SyntaxError($"{digits} hexadecimal digits", Rest(start), start);
        }

        _at += digits;
        return number;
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
