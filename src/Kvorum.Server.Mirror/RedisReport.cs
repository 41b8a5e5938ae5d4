using Kvorum.Server.Input;

namespace Kvorum.Server.Mirror;

/// <summary>
/// Parses the response to Redis's INFO command. If the user may not run INFO, the properties report no eviction.
/// </summary>
internal sealed class RedisReport(string text)
{
    private readonly string[] _lines = text.Split('\n', StringSplitOptions.TrimEntries);

    /// <summary>
    /// The server's maxmemory-policy; null if it has no memory limit, or rejects writes at the limit instead of
    /// evicting.
    /// </summary>
    public string? EvictionPolicy =>
        Field("maxmemory") != "0" && Field("maxmemory_policy") is not (null or "noeviction") and var policy
            ? UserInputText.Excerpt(policy)
            : null;

    /// <summary>Whether the server has evicted keys under a policy that can also evict keys without a TTL.</summary>
    public bool HasEvicted => Field("evicted_keys") is not (null or "0")
        && Field("maxmemory_policy")?.StartsWith("volatile", StringComparison.Ordinal) == false;

    public static async Task<RedisReport> AskAsync(RedisConnection connection, CancellationToken cancel) =>
        new((await connection.AskAsync([new("INFO")], cancel).ConfigureAwait(false))[0].Text);

    public bool HasKeys(int database) => Field($"db{database}") is not null;

    private string? Field(string name) =>
        _lines.FirstOrDefault(line => line.StartsWith($"{name}:", StringComparison.Ordinal))?[(name.Length + 1)..];
}
