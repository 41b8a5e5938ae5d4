using System.Buffers;
using System.CommandLine;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Kvorum.Commands;

/// <summary>The --output formats (table, json and simple), and helpers for building JSON output.</summary>
internal static class OutputFormat
{
    public const string Table = "table";
    public const string Json = "json";
    public const string Simple = "simple";

    public static Option<string> Option()
    {
        var output = new Option<string>("--output")
        {
            Description = "table, json (one document) or simple (comma-separated lines). Short form: -o.",
            HelpName = "FORMAT",
            DefaultValueFactory = _ => Table,
        };
        output.AcceptOnlyFromAmong(Table, Json, Simple);
        return output;
    }

    /// <summary>
    /// Replaces -o with --output. Call it only if the command line does not parse otherwise, because "-o" is also a
    /// valid key, value, or argument for the program that 'kvorum lock' runs.
    /// </summary>
    public static string[] ExpandShortForm(Command command, string[] args)
    {
        var index = Array.FindLastIndex(
            [.. args.TakeWhile(word => word != "--")], static (string word) => word is "-o" or ['-', 'o', '=', ..]);
        return index >= 0 && command.Options.Any(option => option.Name == "--output")
            ? [.. args[..index], $"--output{args[index][2..]}", .. args[(index + 1)..]]
            : args;
    }

    public static string Format(this ParseResult parsed) => parsed.GetRequiredValue<string>("--output");

    public static JsonArray ToJson(this IEnumerable<JsonNode?> items) => new([.. items]);

    public static JsonArray ToJson(this IEnumerable<string> items) => items.Select(item => (JsonNode?)item).ToJson();

    /// <summary>Builds a JSON object with one property per item. If names repeat, the last item wins.</summary>
    public static JsonObject ToJson<T>(this IEnumerable<T> items, Func<T, string> name, Func<T, JsonNode?> value) =>
        new(items.GroupBy(name, (key, same) => KeyValuePair.Create(key, value(same.Last()))));

    /// <summary>Writes an array as a property, and holds only one of its items at a time.</summary>
    public static void WriteArray(this Utf8JsonWriter json, string name, IEnumerable<JsonNode> items)
    {
        json.WriteStartArray(name);
        foreach (var item in items)
        {
            item.WriteTo(json);
        }

        json.WriteEndArray();
    }

    /// <summary>Adds a JSON property, unless its value is null.</summary>
    public static JsonObject WithOptional(this JsonObject json, string name, JsonNode? value)
    {
        if (value is not null)
        {
            json[name] = value;
        }

        return json;
    }

    /// <summary>Prints the result of a write: the text, or the document for --output json.</summary>
    public static void PrintDone(string format, string text, JsonObject result) =>
        Console.WriteLine(format == Json ? Document(result) : text);

    public static string Document(JsonNode node) => Document(json => node.WriteTo(json));

    /// <summary>Formats an indented JSON document.</summary>
    public static string Document(Action<Utf8JsonWriter> write) => Text(write, isIndented: true);

    /// <summary>Prints an indented JSON document while it is written, so that a long one needs little memory.</summary>
    public static void PrintDocument(TextWriter output, Action<Utf8JsonWriter> write)
    {
        using (var json = new Utf8JsonWriter(new PrintingBuffer(output), WriterOptions(isIndented: true)))
        {
            write(json);
        }

        output.WriteLine();
    }

    /// <summary>Formats a JSON value on one line, for commands that stream their output, such as 'watch'.</summary>
    public static string Line(JsonNode node) => Text(json => node.WriteTo(json), isIndented: false);

    /// <summary>JSON writer options that do not escape HTML-sensitive or ordinary non-ASCII characters.</summary>
    public static JsonWriterOptions WriterOptions(bool isIndented) =>
        new() { Indented = isIndented, Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>
    /// Prints a JSON document unchanged or, in the simple format, as one line per value, such as <c>faults.crash,
    /// 12</c>.
    /// </summary>
    public static void Print(string format, string document)
    {
        if (format != Simple)
        {
            Console.WriteLine(document);
            return;
        }

        using var parsed = JsonDocument.Parse(document);
        foreach (var (path, value) in ValuesOf(parsed.RootElement, ""))
        {
            Console.WriteLine($"{path}, {value}");
        }
    }

    private static IEnumerable<(string Path, string Value)> ValuesOf(JsonElement element, string path)
    {
        var before = path.Length > 0 ? $"{path}." : "";
        return element.ValueKind switch
        {
            JsonValueKind.Object => element.EnumerateObject()
                .SelectMany(member => ValuesOf(member.Value, before + member.Name)),
            JsonValueKind.Array => element.EnumerateArray()
                .SelectMany((item, i) => ValuesOf(item, $"{before}{i}")),
            _ => [(path, element.ToString())],
        };
    }

    private static string Text(Action<Utf8JsonWriter> write, bool isIndented)
    {
        using var buffer = new MemoryStream();
        using (var json = new Utf8JsonWriter(buffer, WriterOptions(isIndented)))
        {
            write(json);
        }

        return Encoding.UTF8.GetString(buffer.GetBuffer().AsSpan(0, (int)buffer.Length));
    }

    /// <summary>Prints what a JSON writer commits. It commits whole tokens, so no character is split.</summary>
    private sealed class PrintingBuffer(TextWriter output) : IBufferWriter<byte>
    {
        private byte[] _bytes = new byte[16 << 10];

        public void Advance(int count) => output.Write(Encoding.UTF8.GetString(_bytes, 0, count));

        public Memory<byte> GetMemory(int sizeHint) => _bytes = sizeHint > _bytes.Length ? new byte[sizeHint] : _bytes;

        public Span<byte> GetSpan(int sizeHint) => GetMemory(sizeHint).Span;
    }
}
