using System.Buffers;
using System.Text.Json;

namespace Kvorum.Client;

/// <summary>
/// Builds the JSON that identifies a lock's holder or waiter to operators (docs/layouts.md, "Lock keys").
/// </summary>
internal static class LockClaim
{
    private const int TextLengthMax = 64;

    /// <summary>
    /// The account, host and process. They are cached, because the account lookup may query a directory service.
    /// </summary>
    private static readonly (string Name, string Text)[] Origin =
    [
        ("account", Known(() => Environment.UserName)),
        ("host", Known(() => Environment.MachineName)),
        // Use the program's name and not its command line, which may contain secrets.
        ("process", Known(() => AppDomain.CurrentDomain.FriendlyName)),
    ];

    /// <param name="kind">lock, semaphore, reader-writer-lock or election.</param>
    public static byte[] Of(string kind, int holdersMax, DateTimeOffset now)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using var json = new Utf8JsonWriter(buffer);
        json.WriteStartObject();
        json.WriteString("kvorum", kind);
        foreach (var (name, text) in Origin)
        {
            json.WriteString(name, text);
        }

        json.WriteNumber("pid", Environment.ProcessId);
        json.WriteString("time", now.UtcDateTime);
        if (holdersMax > 1)
        {
            json.WriteNumber("holders", holdersMax);
        }

        json.WriteEndObject();
        json.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    private static string Known(Func<string> lookUp)
    {
        try
        {
            return string.Concat(lookUp().EnumerateRunes().Take(TextLengthMax));
        }
        catch (Exception e) when (e is SystemException)
        {
            return ""; // Locking must work even if the lookup fails.
        }
    }
}
