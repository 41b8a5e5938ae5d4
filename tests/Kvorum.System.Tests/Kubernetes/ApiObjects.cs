using System.Globalization;
using System.Net;
using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;

namespace Kvorum.SystemTests.Kubernetes;

/// <summary>Numbered objects of 1 KiB in the default namespace.</summary>
/// <param name="resource">"configmaps", "secrets" or "events".</param>
internal sealed class ApiObjects(ApiServer server, string resource)
{
    private const int Writers = 8;

    public string Path { get; } = $"/api/v1/namespaces/default/{resource}";

    public static string NameOf(int number) => $"object-{number:D7}";

    /// <summary>The store's revision, for an object and for a list.</summary>
    public static long VersionOf(JsonNode? item) =>
        long.Parse($"{item?["metadata"]?["resourceVersion"]}", CultureInfo.InvariantCulture);

    /// <summary>Retries like Kubernetes' controllers: after a server error, the object may exist already.</summary>
    public Task CreateAsync(int first, int count) => Parallel.ForAsync(
        first, first + count, new ParallelOptions { MaxDegreeOfParallelism = Writers }, async (number, _) =>
        {
            var body = new JsonObject { ["metadata"] = new JsonObject { ["name"] = NameOf(number) } };
            var text = new string('A', 1_024);
            if (resource is "events")
            {
                (body["message"], body["involvedObject"]) = (text, new JsonObject { ["namespace"] = "default" });
            }
            else
            {
                body["data"] = new JsonObject { ["value"] = text };
            }

            var mayExist = false;
            await Wait.UntilAsync($"creating {NameOf(number)}", ApiServer.Patience, async () =>
            {
                var (status, response) = await server.SendAsync(HttpMethod.Post, Path, body);
                var isDone = status is HttpStatusCode.Created || (status is HttpStatusCode.Conflict && mayExist);
                Assert.True(isDone || (int)status is 429 or >= 500, $"{status}: {response}");
                mayExist = true;
                return isDone;
            });
        });

    public async Task<JsonNode> PageAsync(string query)
    {
        var (status, page) = await server.SendAsync(HttpMethod.Get, $"{Path}?{query}");
        Assert.True(status is HttpStatusCode.OK, $"{status}: {page}");
        return page;
    }

    /// <summary>The names on this page and on all that follow it, which must be of the same revision.</summary>
    public async Task<List<string>> NamesFromAsync(JsonNode first)
    {
        List<string> names = [];
        for (var page = first; ; page = await PageAsync($"limit=500&continue={page["metadata"]?["continue"]}"))
        {
            Assert.Equal(VersionOf(first), VersionOf(page));
            names.AddRange(page["items"]?.AsArray().Select(item => $"{item?["metadata"]?["name"]}") ?? []);
            if (page["metadata"]?["continue"] is null)
            {
                return names;
            }
        }
    }

    /// <summary>The events of one watch request after a revision, bookmarks included.</summary>
    public async IAsyncEnumerable<(string Type, JsonNode? Object)> WatchAsync(
        long after, int timeoutSeconds, [EnumeratorCancellation] CancellationToken cancel = default)
    {
        var query = $"watch=1&allowWatchBookmarks=1&resourceVersion={after}&timeoutSeconds={timeoutSeconds}";
        using var lines = new StreamReader(
            await server.Http.GetStreamAsync(new Uri($"{Path}?{query}", UriKind.Relative), cancel));
        while (await lines.ReadLineAsync(cancel) is { } line)
        {
            var change = JsonNode.Parse(line);
            yield return ($"{change?["type"]}", change?["object"]);
        }
    }

    /// <summary>The names of the next objects, in the order of their revisions. Resumes where a request ends.</summary>
    public async Task<List<string>> WatchAddedAsync(long after, int count, CancellationToken cancel)
    {
        List<string> names = [];
        while (true)
        {
            await foreach (var (type, item) in WatchAsync(after, timeoutSeconds: 600, cancel))
            {
                Assert.True(type is "BOOKMARK" || (type is "ADDED" && VersionOf(item) > after), $"{type}: {item}");
                after = VersionOf(item);
                names.AddRange(type is "ADDED" ? [$"{item?["metadata"]?["name"]}"] : []);
                if (names.Count == count)
                {
                    return names;
                }
            }
        }
    }
}
