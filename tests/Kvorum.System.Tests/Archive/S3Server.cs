using Amazon.Runtime;
using Amazon.S3;

namespace Kvorum.SystemTests.Archive;

/// <summary>SeaweedFS on loopback, with one user and one bucket. It starts at the first use.</summary>
public sealed partial class S3Server : IDisposable
{
    public const string Collection = "one S3 server";
    public const string Bucket = "backups";
    public const string KeyId = "test-key-id";
    public const string Secret = "test-secret-that-must-not-be-shown";

    private readonly TemporaryDirectory _folder = new();
    private readonly int _port = FreePorts.Block(8);
    private KvorumProcess? _process;
    private Task? _started;

    public S3Server()
    {
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        Client = new AmazonS3Client(
            new BasicAWSCredentials(KeyId, Secret),
            new AmazonS3Config
            {
                ServiceURL = Endpoint,
                ForcePathStyle = true,
                AuthenticationRegion = "us-east-1",
                MaxErrorRetry = 0,
            });
    }

    public AmazonS3Client Client { get; }

    public int Port => _port;

    public string Endpoint => $"http://127.0.0.1:{_port}";

    /// <summary>For a kvorum process: these credentials, and no others to be found.</summary>
    public Dictionary<string, string> Variables(string? secret = Secret)
    {
        Dictionary<string, string> variables = new()
        {
            ["HOME"] = _folder.At("no-home"),
            ["AWS_CONFIG_FILE"] = _folder.At("no-config"),
            ["AWS_SHARED_CREDENTIALS_FILE"] = _folder.At("no-credentials"),
            ["no_proxy"] = "127.0.0.1",
        };
        if (secret is not null)
        {
            (variables["AWS_ACCESS_KEY_ID"], variables["AWS_SECRET_ACCESS_KEY"]) = (KeyId, secret);
        }

        return variables;
    }

    public string Url(string prefix, string bucket = Bucket, int? port = null) =>
        $"s3://{bucket}/{prefix}?endpoint=http://127.0.0.1:{port ?? _port}";

    public Task StartAsync() => _started ??= StartAsync(Tool.Require("weed", "conda-forge's seaweedfs"));

    public void Dispose()
    {
        Client.Dispose();
        _process?.Dispose();
        _folder.Dispose();
    }

    private async Task StartAsync(string program)
    {
        await File.WriteAllTextAsync(_folder.At("users.json"), $$"""
            {"identities": [{"name": "test", "actions": ["Admin", "Read", "Write", "List"],
              "credentials": [{"accessKey": "{{KeyId}}", "secretKey": "{{Secret}}"}]}]}
            """);
        string[] services = ["s3", "master", "volume", "filer"];
        _process = KvorumProcess.Start(
            program,
            [
                "-logtostderr", "server", $"-dir={_folder.Path}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
                "-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=128", "-volume.max=32",
                "-volume.minFreeSpace=0", "-s3", "-s3.ip.bind=127.0.0.1", "-s3.port.iceberg=0",
                $"-s3.config={_folder.At("users.json")}", $"-s3.localSocket={_folder.At("s3.sock")}",
                $"-filer.localSocket={_folder.At("filer.sock")}",
                .. services.Select((name, i) => $"-{name}.port={_port + i}"),
                .. services.Select((name, i) => $"-{name}.port.grpc={_port + 4 + i}"),
            ],
            Variables(secret: null));
        await Wait.UntilAsync("the S3 server", 3 * Wait.Usual, async () =>
        {
            Assert.False(_process.HasExited, _process.Errors);
            await Record.ExceptionAsync(() => Client.PutBucketAsync(Bucket));
            return await Record.ExceptionAsync(
                () => Client.PutObjectAsync(new() { BucketName = Bucket, Key = "ready", ContentBody = "1" })) is null;
        });
    }
}
