using System.Buffers;
using System.Text.Json;

namespace Kvorum.Client;

/// <summary>
/// Reads and writes entries in the format of etcd's <c>naming/endpoints</c>, with the added member <c>Urls</c>
/// (docs/layouts.md).
/// </summary>
internal sealed class EntryFormat : IValueSerializer<ServiceEntry>
{
    public const int EntryBytesMax = 16 * 1024;

    /// <summary>etcd's Delete. Go's resolver ignores a stored operation, and waits for the deletion.</summary>
    private const byte StoppedOperation = 1;

    private static readonly ServiceEntry TooLarge = Malformed($"it is larger than {EntryBytesMax / 1024} KiB");
    private static readonly ServiceEntry NotJson = Malformed("it is not a JSON object");
    private static readonly ServiceEntry WrongType = Malformed("Op, Addr or Urls has the wrong type");
    private static readonly ServiceEntry BadAddress = Malformed("Addr is not a HOST:PORT that can be dialled");

    private static readonly ServiceEntry BadUrl =
        Malformed("one of its Urls is not an http://HOST:PORT or https://HOST:PORT that can be dialled");

    public static EntryFormat Instance { get; } = new();

    public Bytes Serialize(ServiceEntry value)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(buffer))
        {
            json.WriteStartObject();
            json.WriteNumber("Op", value.IsStopped ? StoppedOperation : 0);
            json.WriteString("Addr", value.Urls[0].Authority);

            // Older Go clients pass Metadata on to gRPC, where an object causes a panic (etcd-io/etcd#19700).
            json.WriteNull("Metadata");
            json.WriteStartArray("Urls");
            foreach (var url in value.Urls)
            {
                json.WriteStringValue(url.ToString());
            }

            json.WriteEndArray();
            json.WriteEndObject();
        }

        return buffer.WrittenMemory;
    }

    /// <summary>Never throws, so that only the callers of a service report its malformed entries.</summary>
    public ServiceEntry Deserialize(Bytes bytes)
    {
        if (bytes.Length > EntryBytesMax)
        {
            return TooLarge;
        }

        try
        {
            using var document = JsonDocument.Parse(bytes.Memory);
            return document.RootElement.ValueKind is JsonValueKind.Object ? Read(document.RootElement) : NotJson;
        }
        catch (JsonException)
        {
            return NotJson;
        }
        catch (InvalidOperationException)
        {
            return WrongType; // JsonElement throws this for another kind of value, and for invalid Unicode.
        }
    }

    private static ServiceEntry Malformed(string problem) => new([], problem);

    private static ServiceEntry Read(JsonElement entry)
    {
        byte operation = 0;
        if (Find(entry, "Op") is { } number && !number.TryGetByte(out operation))
        {
            return WrongType;
        }

        if (ServiceUrl.ParseAuthority(Find(entry, "Addr")?.GetString() ?? "") is not { Port: > 0 } address)
        {
            return BadAddress;
        }

        var urls = new List<ServiceUrl>();
        foreach (var text in Find(entry, "Urls")?.EnumerateArray().Select(url => url.GetString()) ?? [])
        {
            if (ServiceUrl.Parse(text) is not { Port: > 0 } url)
            {
                return BadUrl;
            }

            urls.Add(url);
        }

        return new ServiceEntry(urls.Count > 0 ? urls.ToArray() : [address])
        {
            IsStopped = operation == StoppedOperation,
        };
    }

    /// <summary>Finds a member as Go does: in any case, the last of several, and null as if it were missing.</summary>
    private static JsonElement? Find(JsonElement entry, string name) => entry.EnumerateObject()
        .Where(member => member.Value.ValueKind is not JsonValueKind.Null
            && member.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
        .Select(member => (JsonElement?)member.Value)
        .LastOrDefault();
}
