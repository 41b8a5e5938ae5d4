using System.Buffers;
using System.Text;
using System.Text.Json;
using Kvorum.Kv;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>
/// Removes from dashboard events the keys that a caller may not read. Keys appear only in the text descriptions of log
/// entries.
/// </summary>
/// <remarks>
/// A description may be truncated or ambiguous. It is kept only if the caller may read every key that it could stand
/// for.
/// </remarks>
internal static class KeyRedaction
{
    private const string Delete = "delete ";

    private static readonly string[] Verbs = ["put ", "conditional put ", "append to ", Delete];

    public delegate bool MayRead(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end);

    /// <summary>
    /// The start of an event's "log" array. It cannot occur inside a JSON string, where quotes are escaped.
    /// </summary>
    private static ReadOnlySpan<byte> LogField => "\"log\":["u8;

    /// <summary>Returns the events, after hiding the keys that the caller may not read.</summary>
    /// <param name="events">Complete events, as JSON lines or server-sent events.</param>
    public static ReadOnlyMemory<byte> Apply(
        ReadOnlyMemory<byte> events, RequestAuthorizer caller, ServerContext context)
    {
        // If there is no user, check access to the entire key range. It is granted if authentication is off or the
        // caller is a member, and denied if the caller's credentials were revoked.
        var seesAll = caller.User?.IsRoot ?? caller.MayRead([0], [0]);
        return seesAll ? events : Apply(events, context.Status.AppliedIndex, caller.MayRead);
    }

    /// <param name="applied">
    /// This node's applied index. Keys in entries after it are always hidden, because an earlier entry that this node
    /// has not applied yet may revoke the caller's permission.
    /// </param>
    public static ReadOnlyMemory<byte> Apply(ReadOnlyMemory<byte> events, ulong applied, MayRead mayRead)
    {
        var rest = events.Span;
        if (rest.IndexOf(LogField) < 0)
        {
            return events;
        }

        var output = new ArrayBufferWriter<byte>(rest.Length);
        while (rest.IndexOf(LogField) is >= 0 and var field)
        {
            var array = field + LogField.Length - 1;
            output.Write(rest[..array]);
            rest = rest[(array + CopyLog(rest[array..], output, applied, mayRead))..];
        }

        output.Write(rest);
        return output.WrittenMemory;
    }

    /// <returns>The length of the array at the start of <paramref name="log"/>.</returns>
    private static int CopyLog(ReadOnlySpan<byte> log, ArrayBufferWriter<byte> output, ulong applied, MayRead mayRead)
    {
        var json = new Utf8JsonReader(log);
        var copied = 0;
        var index = ulong.MaxValue;
        json.Read();
        while (json.Read() && json.CurrentDepth > 0)
        {
            if (json.TokenType is JsonTokenType.StartArray && json.Read())
            {
                index = json.GetUInt64();
            }
            else if (json.TokenType is JsonTokenType.String && json.GetString() is { } text
                && Array.Find(Verbs, one => text.StartsWith(one, StringComparison.Ordinal)) is { } verb
                && (index > applied || !IsReadable(verb, text[verb.Length..], mayRead)))
            {
                output.Write(log[copied..(int)json.TokenStartIndex]);
                Encoding.UTF8.GetBytes($"\"{verb}(hidden)\"", output);
                copied = (int)json.BytesConsumed;
            }
        }

        output.Write(log[copied..(int)json.BytesConsumed]);
        return (int)json.BytesConsumed;
    }

    private static bool IsReadable(string verb, string keys, MayRead mayRead)
    {
        if (verb == Delete && keys.Contains(' ', StringComparison.Ordinal))
        {
            return false; // The text may describe a range ("a to b", "from a on"), so hide it.
        }

        // A description may escape or truncate the key, or follow it with '='. Only the text before the first '\', '…'
        // or '=' is certainly a prefix of the key. If there is such a character, require read access to every key with
        // that prefix.
        var literal = keys.AsSpan().IndexOfAny('\\', '…', '=');
        if (literal < 0)
        {
            return mayRead(Encoding.UTF8.GetBytes(keys), []);
        }

        var range = RangeQuery.Prefix(Encoding.UTF8.GetBytes(keys[..literal]));
        return mayRead(range.Key.Span, range.RangeEnd.Span);
    }
}
