namespace Kvorum.Server.Mirror;

/// <summary>The response to INFO. If the user may not run that command, it reports no eviction.</summary>
internal sealed class RedisReport(string text)
{
    private readonly string[] _lines = text.Split('\n', StringSplitOptions.TrimEntries);

    /// <summary>Null if the server has no memory limit, or refuses writes at the limit.</summary>
    public string? EvictionPolicy =>
        Field("maxmemory") != "0" && Field("maxmemory_policy") is not (null or "noeviction") and var policy
            ? UserInputText.Excerpt(policy)
            : null;

    /// <summary>The server has evicted keys, and its policy does not spare those without an expiry.</summary>
    public bool HasEvicted => Field("evicted_keys") is not (null or "0")
        && Field("maxmemory_policy")?.StartsWith("volatile", StringComparison.Ordinal) == false;

    public static async Task<RedisReport> AskAsync(RedisConnection connection, CancellationToken cancel) =>
        new((await connection.AskAsync([new("INFO")], cancel).ConfigureAwait(false))[0].Text);

    public bool HasKeys(int database) => Field($"db{database}") is not null;

    private string? Field(string name) =>
        _lines.FirstOrDefault(line => line.StartsWith($"{name}:", StringComparison.Ordinal))?[(name.Length + 1)..];
}
