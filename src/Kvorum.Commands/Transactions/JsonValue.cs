using System.Globalization;
using System.Text;
using System.Text.Json;
using Kvorum.Server;

namespace Kvorum.Commands.Transactions;

/// <summary>A JSON value with its position in the input, for error messages.</summary>
/// <param name="Offset">The byte offset of the value in the input.</param>
/// <param name="Text">The text of a string, a number or a literal such as true.</param>
/// <param name="Members">The members of an object, in order.</param>
/// <param name="Items">The items of an array.</param>
internal sealed record JsonValue(
    byte[] Json, int Offset, JsonTokenType Kind, string Text, IReadOnlyList<(string Name, JsonValue Value)> Members,
    IReadOnlyList<JsonValue> Items)
{
    /// <exception cref="UsageException">The input is not valid JSON.</exception>
    public static JsonValue Parse(byte[] json)
    {
        var reader = new Utf8JsonReader(
            json, new JsonReaderOptions { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true });
        try
        {
            reader.Read();
            var value = Read(json, ref reader);
            reader.Read(); // Throws if more text follows the value.
            return value;
        }
        catch (InvalidOperationException) // The reader throws this for invalid Unicode, such as a lone surrogate.
        {
            throw SyntaxError(json, (int)reader.TokenStartIndex, "valid Unicode", "an unpaired surrogate");
        }
        catch (JsonException e)
        {
            var lines = json.AsSpan();
            for (var line = 0L; line < e.LineNumber; line++)
            {
                lines = lines[(lines.IndexOf((byte)'\n') + 1)..];
            }

            var offset = json.Length - lines.Length + (int)(e.BytePositionInLine ?? 0);
            throw SyntaxError(json, offset, "JSON", Sentence(e.Message));
        }
    }

    /// <summary>Returns the object member with the given name; null if there is none.</summary>
    public JsonValue? Find(string name) => Members.FirstOrDefault(member => member.Name == name).Value;

    /// <summary>
    /// Throws unless this value is a JSON object whose property names are all in <c>names</c>, with no duplicates.
    /// </summary>
    public JsonValue WithOnly(params ReadOnlySpan<string> names)
    {
        var list = string.Join(", ", names);
        if (Kind is not JsonTokenType.StartObject)
        {
            throw SyntaxError($"an object with {list}");
        }

        var seen = new HashSet<string>(StringComparer.Ordinal);
        foreach (var (name, value) in Members)
        {
            if (!names.Contains(name) || !seen.Add(name))
            {
                throw SyntaxError(Json, value.Offset, $"{list}, each once", $"'{name}'");
            }
        }

        return this;
    }

    public JsonValue Required(string name) => Find(name) ?? throw SyntaxError($"an object with '{name}'");

    public string ToText() => Kind is JsonTokenType.String ? Text : throw SyntaxError("a string");

    public bool ToBoolean() => Kind switch
    {
        JsonTokenType.True => true,
        JsonTokenType.False => false,
        _ => throw SyntaxError("true or false"),
    };

    public long ToNumber(long min) =>
        Kind is JsonTokenType.Number
            && long.TryParse(Text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number >= min
            ? number
            : throw SyntaxError($"a whole number of {min} or more");

    /// <summary>Decodes a string, or <c>{"base64": "…"}</c> for binary data.</summary>
    public byte[] ToBytes()
    {
        if (Kind is JsonTokenType.String)
        {
            return Encoding.UTF8.GetBytes(Text);
        }

        if (Kind is not JsonTokenType.StartObject)
        {
            throw SyntaxError("""a string or {"base64": "…"}""");
        }

        var base64 = WithOnly("base64").Required("base64");
        try
        {
            return Convert.FromBase64String(Base64Text.ClearUnusedBits(base64.ToText()));
        }
        catch (FormatException)
        {
            throw base64.SyntaxError("base64");
        }
    }

    public UsageException SyntaxError(string expected) => SyntaxError(Json, Offset, expected, Kind switch
    {
        JsonTokenType.StartObject => "an object",
        JsonTokenType.StartArray => "an array",
        JsonTokenType.String => $"'{Text}'",
        _ => Text,
    });

    private static UsageException SyntaxError(byte[] json, int offset, string expected, string found) =>
        TxnSyntax.SyntaxError(Encoding.UTF8.GetString(json.AsSpan(0, offset)), expected, found);

    private static JsonValue Read(byte[] json, ref Utf8JsonReader reader)
    {
        var value = new JsonValue(json, (int)reader.TokenStartIndex, reader.TokenType, "", [], []);
        switch (reader.TokenType)
        {
            case JsonTokenType.StartObject:
                var members = new List<(string, JsonValue)>();
                while (reader.Read() && reader.TokenType is not JsonTokenType.EndObject)
                {
                    var name = reader.GetString() ?? "";
                    reader.Read();
                    members.Add((name, Read(json, ref reader)));
                }

                return value with { Members = members };
            case JsonTokenType.StartArray:
                var items = new List<JsonValue>();
                while (reader.Read() && reader.TokenType is not JsonTokenType.EndArray)
                {
                    items.Add(Read(json, ref reader));
                }

                return value with { Items = items };
            case JsonTokenType.String:
                return value with { Text = reader.GetString() ?? "" };
            default:
                return value with { Text = Encoding.UTF8.GetString(reader.ValueSpan) };
        }
    }

    /// <summary>Removes the zero-based line and column from a <see cref="JsonException"/> message.</summary>
    private static string Sentence(string message)
    {
        var end = message.IndexOf(" LineNumber:", StringComparison.Ordinal);
        return (end < 0 ? message : message[..end]).TrimEnd('.');
    }
}
