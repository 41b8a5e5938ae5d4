namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>Reads and writes the registry directly.</summary>
internal static class Entries
{
    public static string Of(int port) => $$"""{"Addr":"127.0.0.1:{{port}}"}""";

    public static string Url(int port) => $"http://127.0.0.1:{port}";

    public static Task<long> AddAsync(this KvorumClient client, string name, int port) =>
        client.PutAsync($"services/{name}/{port}", Of(port));

    public static Task<bool> RemoveAsync(this KvorumClient client, string name, int port) =>
        client.DeleteAsync($"services/{name}/{port}");

    public static async Task<IReadOnlyList<KeyValue>> EntriesAsync(this KvorumClient client, string name) =>
        (await client.ListAsync(KeyRange.Prefix($"services/{name}/"))).Items;

    /// <summary>Waits for the only entry of a service, written after the given one.</summary>
    public static Task<KeyValue> ListedAsync(this KvorumClient client, string name, KeyValue? after = null) =>
        Wait.ForAsync($"the entry of {name}", Wait.Usual, async () =>
            await client.EntriesAsync(name) is [var only] && only.ModRevision > (after?.ModRevision ?? 0)
                ? only
                : null);

    public static Task UnlistedAsync(this KvorumClient client, string name) =>
        Wait.UntilAsync($"no entry of {name}", Wait.Usual, async () => await client.EntriesAsync(name) is []);
}
