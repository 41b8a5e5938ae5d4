using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json.Nodes;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Hosting;
using Kvorum.Server.Settings;
using Kvorum.SystemTests.Archive;
using Kvorum.TestSupport;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Benchmarks;

/// <summary><c>bucket [files] [seconds]</c>: an archive in a bucket that takes 50 ms for each request.</summary>
/// <remarks>
/// First a node archives while the bucket loses requests. Then a tenth of the files and all of them are restored. The
/// bucket is in this process's memory, because a real server would need longer to fill than the restore takes.
/// </remarks>
internal static class BucketScenario
{
    private const int WritesPerFile = 10;

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var (files, seconds) = (arguments.Count(0, 200_000), arguments.Count(1, 60));
        using var workspace = new Workspace("bucket");
        workspace.Variables["AWS_ACCESS_KEY_ID"] = workspace.Variables["AWS_SECRET_ACCESS_KEY"] = "unchecked";
        workspace.Variables["AWS_EC2_METADATA_DISABLED"] = "true";
        await using var proxy = new DistantBucket(target: 0);
        var url = $"s3://bucket?endpoint={proxy.Endpoint}";
        await MeasureDelayAsync(workspace, proxy, url, TimeSpan.FromSeconds(seconds));

        using var bucket = new MemoryBucket();
        proxy.Intercept = bucket.ServeAsync;
        var revisions = await FillAsync(workspace, bucket, [files / 10, files]);
        Console.WriteLine("| files | restore, s | peak memory, MiB | listings |\n| ---: | ---: | ---: | ---: |");
        foreach (var (count, revision) in ((int[])[files / 10, files]).Zip(revisions))
        {
            bucket.Requests.Clear();
            var (clock, peak) = (Stopwatch.StartNew(), 0L);
            var restore = workspace.Start(
                Programs.Built, $"snapshot restore {url} --at {revision} --data-dir r{count}", readsOutput: true);
            while (!restore.WaitForExit(50))
            {
                peak = Math.Max(peak, PeakMemory.Of(restore.Id));
            }

            Console.WriteLine(restore.ExitCode == 0
                ? $"| {count:N0} | {clock.Elapsed.TotalSeconds:F0} | {peak >> 20} | {bucket.Requests["LIST"]} |"
                : throw new InvalidOperationException("The restore failed."));
        }

        return 0;
    }

    /// <summary>The time from a write's response until the archive has it, and the requests that this takes.</summary>
    private static async Task MeasureDelayAsync(Workspace workspace, DistantBucket proxy, string url, TimeSpan duration)
    {
        using var bucket = new MemoryBucket();
        proxy.Intercept = bucket.ServeAsync;
        var node = workspace.StartCluster(Programs.Built, 1, $"--archive {url}")[0];
        node.WaitUntilHealthy();
        using var client = new Client.KvorumClient(node.Url);
        Console.WriteLine("| load | longest delay, s | requests per second |\n| --- | ---: | --- |");
        foreach (var (name, writes, loses) in ((string, bool, bool)[])
            [("writes", true, false), ("writes, a request lost every 4 s", true, true), ("idle", false, false)])
        {
            var (longest, waiting) = (TimeSpan.Zero, new Queue<(long Revision, long At)>());
            var lostAt = Stopwatch.GetTimestamp();
            proxy.Intercept = context =>
            {
                var isLost = loses && Stopwatch.GetElapsedTime(lostAt).TotalSeconds >= 4;
                lostAt = isLost ? Stopwatch.GetTimestamp() : lostAt;
                return isLost ? DistantBucket.LoseAsync(context) : bucket.ServeAsync(context);
            };
            bucket.Requests.Clear();
            for (var clock = Stopwatch.StartNew(); clock.Elapsed < duration || waiting.Count > 0; await Task.Delay(20))
            {
                if (writes && clock.Elapsed < duration)
                {
                    waiting.Enqueue((await client.PutAsync("key", "value"), Stopwatch.GetTimestamp()));
                }

                var archived = (long?)JsonNode.Parse(Http.Get($"{node.Url}/"))?["status"]?["archive"]?["revision"];
                while (waiting.TryPeek(out var write) && write.Revision <= archived)
                {
                    longest = ((TimeSpan[])[longest, Stopwatch.GetElapsedTime(waiting.Dequeue().At)]).Max();
                }
            }

            var rates = bucket.Requests.Select(kind => $"{kind.Value / duration.TotalSeconds:F2} {kind.Key}").Order();
            Console.WriteLine($"| {name} | {longest.TotalSeconds:F2} | {string.Join(", ", rates)} |");
        }

        node.Kill();
    }

    /// <summary>Steps a real node's log shipper by hand. The node compacts, so its store keeps one size.</summary>
    /// <returns>The revision after each number of files.</returns>
    private static async Task<List<long>> FillAsync(Workspace workspace, MemoryBucket bucket, int[] counts)
    {
        var port = FreePorts.Block(2);
        Uri[] urls = [new($"http://127.0.0.1:{port}"), new($"http://127.0.0.1:{port + 1}")];
        var options = new ServerOptions
        {
            Name = "n",
            DataPath = $"{workspace.Path}/filler",
            ListenClientUrls = [urls[0]],
            AdvertiseClientUrls = [urls[0]],
            ListenPeerUrls = [urls[1]],
            InitialCluster = [new("n", urls[1])],
        };
        await using var server = await KvorumServer.StartAsync(options, NullLoggerFactory.Instance, default);
        var settings = new ArchiveSettings("memory", null, TimeSpan.FromDays(7), TimeSpan.FromDays(1));
        var target = new ArchiveTarget(
            options, settings, bucket, () => (KvorumNode)server.Node, TimeProvider.System, NullLogger.Instance);
        var (shipper, revisions) = (new LogShipper(target), new List<long>());
        target.CatchUp(default);
        shipper.Step(default);
        new FullBackups(target).Step(default);
        for (var file = 1; file <= counts[^1]; file++)
        {
            await Task.WhenAll(Enumerable.Range(0, WritesPerFile).Select(_ => ProposeAsync(
                new Put(BitConverter.GetBytes(Random.Shared.Next(10_000)), Guid.NewGuid().ToByteArray()))));
            await (file % 1_000 == 0 ? ProposeAsync(new Compact(server.Node.Status.Revision)) : Task.CompletedTask);
            target.CatchUp(default);
            shipper.Step(default);
            if (counts.Contains(file))
            {
                revisions.Add(target.Node.Marks.Last.Revision);
            }
        }

        Console.WriteLine($"\nThe archive has {bucket.Count:N0} files.\n");
        return revisions;

        async Task ProposeAsync(Command command) =>
            await server.Node.ProposeAsync(command, TimeSpan.FromMinutes(1), default);
    }

    /// <summary>The few calls of S3 that an archive of small files makes.</summary>
    private sealed class MemoryBucket : IArchiveStore
    {
        private readonly ConcurrentDictionary<string, ConcurrentDictionary<string, byte[]>> _folders = [];

        public ConcurrentDictionary<string, int> Requests { get; } = [];

        public int Count => _folders.Values.Sum(files => files.Count);

        public async Task ServeAsync(HttpContext context)
        {
            var (request, name) = (context.Request, $"{context.Request.Path}"["/bucket".Length..].TrimStart('/'));
            var kind = name.Length == 0 ? "LIST" : request.Method;
            Requests.AddOrUpdate(kind, 1, (_, count) => count + 1);
            using var body = new MemoryStream();
            await request.Body.CopyToAsync(body);
            switch (kind)
            {
                case "LIST":
                    await context.Response.WriteAsync(Listing($"{request.Query["prefix"]}"));
                    break;
                case "PUT":
                    Put(name, body, default);
                    break;
                case "DELETE":
                    Delete(name, default);
                    break;
                case "GET" or "HEAD" when Files(name).TryGetValue(Path.GetFileName(name), out var bytes):
                    context.Response.ContentLength = bytes.Length;
                    await context.Response.Body.WriteAsync(kind == "GET" ? bytes : []);
                    break;
                default:
                    await DistantBucket.AnswerAsync(context, 404, "<Error><Code>NoSuchKey</Code></Error>");
                    break;
            }
        }

        public IReadOnlyList<string> ListFolders(string folder, CancellationToken cancel) =>
        [
            .. from pair in _folders
               let prefix = $"{folder}/".TrimStart('/')
               where !pair.Value.IsEmpty && pair.Key.Length > prefix.Length
                   && pair.Key.StartsWith(prefix, StringComparison.Ordinal)
               group pair by pair.Key[prefix.Length..].Split('/')[0] into child
               orderby child.Key
               select child.Key,
        ];

        public IReadOnlyList<(string Name, long Bytes)> ListFiles(string folder, CancellationToken cancel) =>
            [.. Files($"{folder}/").Select(file => (file.Key, (long)file.Value.Length)).Order()];

        public bool Exists(string name, CancellationToken cancel) => Files(name).ContainsKey(Path.GetFileName(name));

        public Stream Open(string name, CancellationToken cancel) =>
            new MemoryStream(Files(name)[Path.GetFileName(name)]);

        public void Put(string name, Stream content, CancellationToken cancel)
        {
            content.Position = 0;
            content.ReadExactly(Files(name)[Path.GetFileName(name)] = new byte[content.Length]);
        }

        public void Delete(string name, CancellationToken cancel) =>
            Files(name).TryRemove(Path.GetFileName(name), out _);

        public void RemoveUnfinished(string folder, DateTimeOffset before, CancellationToken cancel)
        {
        }

        public void Dispose() => _folders.Clear();

        private ConcurrentDictionary<string, byte[]> Files(string name) =>
            _folders.GetOrAdd(name[..Math.Max(0, name.LastIndexOf('/'))], _ => []);

        private string Listing(string prefix) => "<ListBucketResult>" + string.Concat(
            ListFolders(prefix.TrimEnd('/'), default)
                .Select(name => $"<CommonPrefixes><Prefix>{prefix}{name}/</Prefix></CommonPrefixes>")
                .Concat(ListFiles(prefix.TrimEnd('/'), default)
                    .Select(file => $"<Contents><Key>{prefix}{file.Name}</Key><Size>{file.Bytes}</Size></Contents>")))
            + "</ListBucketResult>";
    }
}
