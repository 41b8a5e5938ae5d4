using System.Text;
using System.Text.Json;
using Kvorum.Client;
using Kvorum.Commands.Keys;

namespace Kvorum.Commands.Load;

/// <summary>The program that wrote an export.</summary>
internal enum ExportFormat
{
    Kvorum,
    Etcd,
    Consul,
}

/// <summary>One key of an export, decoded to its bytes.</summary>
/// <param name="Number">The entry's position in the file, counted from 1.</param>
internal sealed record ExportEntry(long Number, long Line)
{
    private static readonly string[] EtcdFields =
        ["key", "value", "create_revision", "mod_revision", "version", "lease"];

    private static readonly string[] KvorumFields = [.. EtcdFields, "key_encoding", "value_encoding"];
    private static readonly string[] ConsulFields = ["key", "flags", "value", "namespace", "partition"];

    public Bytes Key { get; init; }

    public Bytes Value { get; init; }

    public bool IsLeased { get; init; }

    /// <summary>Whether the entry has nonzero Consul flags (a number that Consul stores with each value).</summary>
    public bool HasFlags { get; init; }

    /// <summary>Consul's partition and namespace. Keys are unique only within one scope.</summary>
    public string Scope { get; init; } = "";

    public int Size => Key.Length + Value.Length;

    /// <summary>Identifies the entry in a message.</summary>
    public string Name => $"entry {Number} (line {Line}{(Key.Length > 0 ? $", key {ByteText.Short(Key)}" : "")})";

    /// <exception cref="BadExportException">The JSON is not an entry of this format.</exception>
    public static ExportEntry Parse(JsonElement json, ExportFormat format, long number, long line)
    {
        var entry = new ExportEntry(number, line);
        if (json.ValueKind is not JsonValueKind.Object)
        {
            throw entry.Error($"expected an object, found {json.ValueKind.ToString().ToLowerInvariant()}.");
        }

        try
        {
            entry = entry with { Key = entry.Decode(json, "key", isAlwaysBase64: format is ExportFormat.Etcd) };
            entry.CheckFields(json, format);

            // etcdctl omits an empty value.
            var isEmpty = format is ExportFormat.Etcd && !json.TryGetProperty("value", out _);
            return entry with
            {
                Value = isEmpty ? [] : entry.Decode(json, "value", isAlwaysBase64: format is not ExportFormat.Kvorum),
                IsLeased = TextOf(json, "lease") is not ("" or "0"),
                HasFlags = TextOf(json, "flags") is not ("" or "0"),
                Scope = $"{TextOf(json, "partition")}/{TextOf(json, "namespace")}",
            };
        }
        catch (InvalidOperationException)
        {
            // JsonElement throws this when a string is read that is not valid Unicode. Parsing does not check that.
            throw entry.Error("expected Unicode text, found other bytes. Save the file as UTF-8.");
        }
    }

    public BadExportException Error(string problem) => new($"{Name}: {problem}");

    private static string TextOf(JsonElement json, string field) =>
        json.TryGetProperty(field, out var value) ? value.ToString() : "";

    /// <summary>
    /// Rejects unknown and duplicate fields. Ignoring a misspelt field, such as value_encoding, would silently load a
    /// wrong value.
    /// </summary>
    private void CheckFields(JsonElement json, ExportFormat format)
    {
        // Require the "flags" field, which Consul always writes, to confirm that this is a Consul export. Otherwise a
        // handwritten JSON array would be mistaken for one, and its plain-text values decoded as base64.
        if (format is ExportFormat.Consul && !json.TryGetProperty("flags", out _))
        {
            throw Error(
                "expected \"flags\", as 'consul kv export' writes. If the values are in base64, add \"flags\": 0 to "
                + "each entry. Only if they are plain text, put the array in {\"items\": [...]}.");
        }

        var known = format switch
        {
            ExportFormat.Kvorum => KvorumFields,
            ExportFormat.Etcd => EtcdFields,
            _ => ConsulFields,
        };
        Span<bool> isSeen = stackalloc bool[known.Length];
        foreach (var field in json.EnumerateObject())
        {
            var index = Array.IndexOf(known, field.Name);
            if (index < 0)
            {
                throw Error($"expected only {string.Join(", ", known)}; found \"{ByteText.Short(field.Name)}\".");
            }

            if (isSeen[index])
            {
                throw Error($"expected one \"{field.Name}\", found two.");
            }

            isSeen[index] = true;
        }
    }

    private byte[] Decode(JsonElement json, string field, bool isAlwaysBase64)
    {
        if (!json.TryGetProperty(field, out var text))
        {
            var advice = field is "value" ? " Export without --keys-only." : "";
            throw Error($"expected \"{field}\", found none.{advice}");
        }

        if (text.ValueKind is not JsonValueKind.String)
        {
            throw Error($"expected \"{field}\" to be a string, found {text.ValueKind.ToString().ToLowerInvariant()}.");
        }

        var encoding = isAlwaysBase64 ? "base64" : TextOf(json, $"{field}_encoding");
        return encoding switch
        {
            "" => Encoding.UTF8.GetBytes(text.ToString()),
            "base64" => text.TryGetBytesFromBase64(out var bytes)
                ? bytes
                : throw Error($"expected \"{field}\" in base64, found other text."),
            _ => throw Error($"expected \"{field}_encoding\" to be base64, found \"{ByteText.Short(encoding)}\"."),
        };
    }
}

/// <summary>An export cannot be loaded. The message says where in the file, and why.</summary>
internal sealed class BadExportException(string message) : Exception(message);
