using System.Buffers;
using System.Text.Json;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>Formats server-sent events: "data: ", one line of JSON, and an empty line.</summary>
internal static class EventText
{
    /// <summary>A keep-alive: an empty comment, which clients ignore.</summary>
    public static readonly byte[] KeepAlive = ":\n\n"u8.ToArray();

    /// <summary>The separator that ends an event.</summary>
    public static ReadOnlySpan<byte> End => "\n\n"u8;

    private static ReadOnlySpan<byte> Data => "data: "u8;

    /// <summary>Wraps each JSON line in a server-sent event.</summary>
    /// <param name="lines">Complete lines, each ending with a line feed.</param>
    public static byte[] Of(ReadOnlySpan<byte> lines)
    {
        var events = new byte[lines.Length + (lines.Count((byte)'\n') * (Data.Length + 1))];
        var to = events.AsSpan();
        while (!lines.IsEmpty)
        {
            var length = lines.IndexOf((byte)'\n') + 1;
            Data.CopyTo(to);
            lines[..length].CopyTo(to[Data.Length..]);
            to[Data.Length + length] = (byte)'\n';
            to = to[(Data.Length + length + 1)..];
            lines = lines[length..];
        }

        return events;
    }

    /// <summary>
    /// Creates an event that is only streamed to the open dashboard pages and is not added to the node's event history.
    /// An example is this node's report about another node or about the cluster.
    /// </summary>
    public static byte[] Of(string node, string kind, DateTimeOffset at, Action<Utf8JsonWriter> write)
    {
        var line = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(line))
        {
            var micros = (at - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;
            json.WriteStartObject();
            json.WriteNumber("t"u8, micros / 1000m);
            json.WriteString("n"u8, node);
            json.WriteNumber("i"u8, micros);
            json.WriteString("k"u8, kind);
            write(json);
            json.WriteEndObject();
        }

        line.Write("\n"u8);
        return Of(line.WrittenSpan);
    }

    /// <summary>Returns the node name and sequence number of the last event; null if there is no valid one.</summary>
    /// <param name="events">Complete events, possibly mixed with keep-alives.</param>
    public static (string Node, long Sequence)? LastOf(ReadOnlySpan<byte> events)
    {
        var data = events.LastIndexOf("\ndata: {"u8) + 1;
        if (data == 0 && !events.StartsWith(Data))
        {
            return null;
        }

        var line = events[(data + Data.Length)..];
        try
        {
            var json = new Utf8JsonReader(line[..line.IndexOf((byte)'\n')]);
            string? node = null;
            while (json.Read())
            {
                if (json.TokenType != JsonTokenType.PropertyName || json.CurrentDepth != 1)
                {
                    continue;
                }

                var isNode = json.ValueTextEquals("n"u8);
                var isSequence = json.ValueTextEquals("i"u8);
                json.Read();
                if (isSequence && node is not null && json.TryGetInt64(out var sequence))
                {
                    return (node, sequence);
                }

                node = isNode ? json.GetString() : node;
                json.Skip();
            }
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            // Malformed JSON: the sender is not a Kvorum node.
        }

        return null;
    }
}
