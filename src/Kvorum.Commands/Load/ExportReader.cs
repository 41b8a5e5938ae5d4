using System.Text;
using System.Text.Json;
using Kvorum.Commands.Keys;

namespace Kvorum.Commands.Load;

/// <summary>
/// Reads the entries of an export one by one. The document's shape determines the format: Consul writes an array,
/// Kvorum an object with "items", and etcdctl an object with "header" and "kvs".
/// </summary>
/// <param name="file">A seekable stream, which is left open.</param>
internal sealed class ExportReader(Stream file)
{
    private const string Expected =
        "expected the JSON of 'kvorum get --prefix --output json', 'etcdctl get -w json' or 'consul kv export'";

    private ExportEntry? _last;

    /// <summary>The detected format. It is valid only after the entries have been read.</summary>
    public ExportFormat Format { get; private set; } = ExportFormat.Etcd;

    /// <summary>
    /// Whether the export was truncated by a --limit. It is valid only after the entries have been read.
    /// </summary>
    public bool IsPartial { get; private set; }

    /// <exception cref="BadExportException">
    /// The file is malformed. This is thrown during enumeration, after the entries before the error.
    /// </exception>
    public IEnumerable<ExportEntry> Read()
    {
        _last = null;
        using var json = new JsonTokenReader(file);
        using var entries = ReadDocument(json).GetEnumerator();
        while (MoveNext(entries))
        {
            _last = entries.Current;
            yield return entries.Current;
        }
    }

    /// <summary>
    /// Advances the enumerator. A syntax or encoding error is rethrown with the name of the last valid entry, to locate
    /// it in the file.
    /// </summary>
    private bool MoveNext(IEnumerator<ExportEntry> entries)
    {
        try
        {
            return entries.MoveNext();
        }
        catch (Exception e) when (e is JsonException or DecoderFallbackException or InvalidDataException)
        {
            var problem = e switch
            {
                JsonException syntax => $"{(_last is null ? Expected : "expected JSON")}, found invalid or incomplete "
                    + $"JSON at line {syntax.LineNumber + 1}, column {syntax.BytePositionInLine + 1}.",
                DecoderFallbackException => "expected Unicode text, found other bytes.",
                _ => e.Message,
            };
            throw new BadExportException(_last is null ? problem : $"after {_last.Name}: {problem}");
        }
    }

    private IEnumerable<ExportEntry> ReadDocument(JsonTokenReader json)
    {
        if (file.Length == 0)
        {
            throw new InvalidDataException($"{Expected}, found an empty file.");
        }

        var entries = json.ReadToken() switch
        {
            JsonTokenType.StartArray => ReadArray(json, ExportFormat.Consul),
            JsonTokenType.StartObject => ReadObject(json),
            _ => throw new InvalidDataException($"{Expected}, found neither an object nor an array."),
        };
        foreach (var entry in entries)
        {
            yield return entry;
        }

        // This read throws if anything follows the document, such as a second export.
        json.ReadToken();
    }

    private IEnumerable<ExportEntry> ReadObject(JsonTokenReader json)
    {
        var hasList = false;
        var hasHeader = false;
        var countsKeys = false;
        while (json.ReadToken() is JsonTokenType.PropertyName)
        {
            var name = json.PropertyName;
            if (name is "header" or "revision" or "count" or "more")
            {
                var value = json.ReadValue().GetValueOrDefault();
                hasHeader |= name is "header";
                countsKeys |= name is "count" && !(value.ValueKind is JsonValueKind.Number && value.GetDouble() == 0);
                IsPartial |= name is "more" && value.ValueKind is JsonValueKind.True;
                continue;
            }

            var token = json.ReadToken();
            if (hasList || name is not ("items" or "kvs") || token is not JsonTokenType.StartArray)
            {
                throw new InvalidDataException($"{Expected}, found \"{ByteText.Short(name)}\" at line {json.Line}.");
            }

            hasList = true;
            foreach (var entry in ReadArray(json, name is "kvs" ? ExportFormat.Etcd : ExportFormat.Kvorum))
            {
                yield return entry;
            }
        }

        // etcdctl omits the "kvs" list if the exported range has no keys.
        var isEmptyRange = hasHeader && !countsKeys;
        if (!hasList && !isEmptyRange)
        {
            throw new InvalidDataException($"{Expected}, found no list of keys.");
        }
    }

    private IEnumerable<ExportEntry> ReadArray(JsonTokenReader json, ExportFormat format)
    {
        Format = format;
        var number = 0L;
        while (json.ReadValue() is { } element)
        {
            number++;
            yield return ExportEntry.Parse(element, format, number, json.Line);
        }
    }
}
