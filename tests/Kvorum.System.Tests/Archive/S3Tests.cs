using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Amazon.Runtime;
using Amazon.S3.Model;
using Kvorum.Client;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using Kvorum.Server.Buckets;

namespace Kvorum.SystemTests.Archive;

[Trait("Campaign", "sample")]
[Collection(S3Server.Collection)]
public sealed class S3Tests(S3Server server) : IAsyncLifetime
{
    public ValueTask InitializeAsync() => new(server.StartAsync());

    public ValueTask DisposeAsync() => default;

    [Fact]
    public void Listings_continue_over_pages_and_stay_within_their_prefix()
    {
        using var store = S3Server.Open(server.Url("pages/a b+ü"));
        using var other = S3Server.Open(server.Url("pages/a b+ü2"));
        string[] names = [.. Enumerable.Range(0, 7).Select(i => $"{i}")];
        foreach (var name in names)
        {
            store.Put($"top/{name}.file", new MemoryStream(new byte[3]), default);
            store.Put($"top/{name}/inner", new MemoryStream(), default);
        }

        other.Put("top/foreign", new MemoryStream(), default);
        store.Delete("top/6.file", default);
        store.Delete("top/never-there", default);

        Assert.Equal(names, store.ListFolders("top", default));
        Assert.Equal(names[..6].Select(name => ($"{name}.file", 3L)), store.ListFiles("top", default));
        Assert.Equal(["top"], store.ListFolders("", default));
        Assert.Empty(store.ListFiles("none", default));
        Assert.Equal((true, false), (store.Exists("top/5.file", default), store.Exists("top/6.file", default)));
        Assert.Empty(Read(store, "top/0/inner"));
        Assert.Throws<FileNotFoundException>(() => Read(store, "top/6.file"));
    }

    [Theory]
    [InlineData(S3Store.PartBytes, 1 << 20, 0)]
    [InlineData(S3Store.PartBytes + (1 << 20), S3Store.PartBytes + (256 << 10), 1)]
    public async Task An_interrupted_upload_leaves_no_file_and_can_be_repeated(int bytes, int cut, int unfinished)
    {
        using var proxy = new CuttingProxy(server.Port);
        using var store = S3Server.Open(server.Url($"cut{bytes}", port: proxy.Port));
        var content = RandomNumberGenerator.GetBytes(bytes);
        var name = new ArchiveFile("full", ArchiveFileKind.Full, 1, 1, 1, DateTimeOffset.Now.ToUnixTimeMilliseconds())
            .Name;

        proxy.CutAfter(cut);
        Assert.Throws<IOException>(() => store.Put(name, new MemoryStream(content), default));
        proxy.CutAfter(long.MaxValue);

        Assert.Empty(store.ListFiles("full", default));
        store.RemoveUnfinished("full", DateTimeOffset.UtcNow.AddHours(-1), default);
        Assert.Equal(unfinished, await UploadsAsync());
        store.RemoveUnfinished("full", DateTimeOffset.UtcNow.AddHours(1), default);
        Assert.Equal(0, await UploadsAsync());
        store.Put(name, new MemoryStream(content), default);
        Assert.True(content.AsSpan().SequenceEqual(Read(store, name)));
        proxy.CutAfter(cut);
        Assert.Throws<IOException>(() => Read(store, name));

        async Task<int> UploadsAsync() => (await server.Client.ListMultipartUploadsAsync(
                new ListMultipartUploadsRequest { BucketName = S3Server.Bucket, Prefix = $"cut{bytes}/" }))
            .MultipartUploads?.Count ?? 0;
    }

    [Fact]
    public void A_server_or_a_credential_lookup_that_hangs_is_abandoned()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        var (hung, limit) = (new HungCredentials(), TimeSpan.FromMilliseconds(300));
        using var first = new S3Store(BucketUrl.Parse(server.Url("hung")), hung) { Timeout = limit };
        using var second = new S3Store(
            BucketUrl.Parse(server.Url("hung", port: ((IPEndPoint)silent.LocalEndpoint).Port)),
            new BasicAWSCredentials(S3Server.KeyId, S3Server.Secret))
        { Timeout = limit };
        try
        {
            Assert.All([first, first, first, second], store => Assert.Contains(
                "did not respond within", Assert.Throws<IOException>(() => store.ListFolders("", default)).Message));
            Assert.InRange(hung.Lookups, 0, 1);
        }
        finally
        {
            hung.Released.SetResult();
        }
    }

    [Theory]
    [InlineData("absent", S3Server.Secret, "the bucket absent does not exist on that server")]
    [InlineData(S3Server.Bucket, "a-wrong-secret", "the server refused the AWS credentials (SignatureDoesNotMatch)")]
    [InlineData(S3Server.Bucket, null, "found no usable AWS credentials; set AWS_ACCESS_KEY_ID")]
    [InlineData(S3Server.Bucket, S3Server.Secret, "expected an archive, found no timeline")]
    public async Task A_failure_names_its_cause_and_no_secret(string bucket, string? secret, string expected)
    {
        var errors = await RunAsync(1, server.Variables(secret), "backup", "list", server.Url("empty", bucket));

        Assert.Contains(expected, errors);
        Assert.DoesNotContain(secret ?? S3Server.Secret, errors);
    }

    [Fact]
    public async Task A_node_waits_for_its_bucket_and_its_encrypted_archive_restores_a_cluster()
    {
        using var folder = new TemporaryDirectory();
        var (url, key, variables) =
            (server.Url("site", "later"), RandomNumberGenerator.GetHexString(64), server.Variables());
        await File.WriteAllTextAsync(variables["KVORUM_ARCHIVE_KEY_FILE"] = folder.At("key"), key);
        using var cluster = Cluster.Start(1, variables, "--archive", url);
        using var archive = new ArchiveSource(url, S3Server.Open(url), ArchiveKey.Read(folder.At("key")));
        var node = await cluster.LeaderAsync();
        await Wait.UntilAsync(
            "the advice", Wait.Usual, () => node.Log.Contains("Create the bucket", StringComparison.Ordinal));
        await node.PutAsync("early", "not held up");
        await server.Client.PutBucketAsync("later");
        await archive.ReachesAsync(2);

        using var client = new KvorumClient(node.ClientUrl);
        await client.Auth.AddRoleAsync("reader");
        var revision = await client.PutAsync("leased", "kept", new PutOptions { Ttl = TimeSpan.FromHours(1) });
        await archive.ReachesAsync(await client.PutAsync("leased", "the accident"));
        Assert.Contains($"revision {revision + 1} at", await RunAsync(0, variables, "backup", "full", url));
        var shown = (await node.SendAsync(HttpMethod.Get, "/")).Body + node.Log;
        Assert.Contains("\"is_writing\":true", shown);
        Assert.All([key, S3Server.Secret, S3Server.KeyId], secret => Assert.DoesNotContain(secret, shown));
        node.Kill();
        node.WipeDirectory();

        var printed = await RunAsync(
            0, variables, "snapshot", "restore", url, "--at", $"{revision}", "--name", node.Name, "--data-dir",
            node.DataDir, "--initial-advertise-peer-urls", node.PeerUrl, "--initial-cluster", $"n1={node.PeerUrl}");
        Assert.Matches($@"Restoring revision {revision} at .* \(time zone ", printed);
        node.Start();
        await cluster.LeaderAsync();
        using var restored = new KvorumClient(node.ClientUrl);
        Assert.True(await restored.GetAsync("leased") is { Text: "kept", LeaseId: not 0 });
        Assert.Contains("reader", await restored.Auth.ListRolesAsync());
        await archive.ReachesAsync(await restored.PutAsync("after", "the restore"));
        Assert.Equal(2, archive.Survey(default).Count);
        Assert.Contains("Every period was restored", await RunAsync(0, variables, "backup", "verify", url));
    }

    private static async Task<string> RunAsync(
        int exit, Dictionary<string, string> variables, params string[] arguments)
    {
        using var process = KvorumProcess.Start(KvorumProcess.Binary, arguments, variables);
        Assert.True(await process.WaitForExitAsync(2 * Wait.Usual) == exit, process.Output + process.Errors);
        return process.Output + process.Errors;
    }

    private static byte[] Read(S3Store store, string name)
    {
        using Stream source = store.Open(name, default), copy = new MemoryStream();
        source.CopyTo(copy);
        return ((MemoryStream)copy).ToArray();
    }

    private sealed class HungCredentials : AWSCredentials
    {
        private int _lookups;

        public TaskCompletionSource Released { get; } = new();

        public int Lookups => Volatile.Read(ref _lookups);

        public override ImmutableCredentials GetCredentials()
        {
            Interlocked.Increment(ref _lookups);
            Released.Task.Wait();
            throw new AmazonClientException("No credentials.");
        }
    }
}
