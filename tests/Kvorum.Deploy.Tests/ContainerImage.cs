namespace Kvorum.Deploy.Tests;

/// <summary>The images that the guide's first 'up' would build, made once for all tests.</summary>
public sealed class ContainerImage : IDisposable
{
    /// <summary>Where image.sh has left them already; made here when it is not set.</summary>
    private const string FolderVariable = "KVORUM_TEST_IMAGES";

    private const string ApiSocket = "/run/docker-api.sock";

    /// <summary>The program is compiled anew, from nothing, on what may be a busy machine.</summary>
    private static readonly TimeSpan BuildLimit = TimeSpan.FromMinutes(20);

    private readonly TemporaryDirectory _own = new();
    private string? _folder =
        Environment.GetEnvironmentVariable(FolderVariable) is { Length: > 0 } folder ? folder : null;

    /// <summary>The program in the image, as one file; there once a machine was started.</summary>
    public string Program => Path.Combine(Folder, "kvorum");

    private string Folder => _folder ?? throw new InvalidOperationException("Not made yet.");

    /// <summary>The image that image.sh has built. Compose gives the tag to its own build, without a version.</summary>
    internal string IdOf(string name) => File.ReadAllText(Path.Combine(Folder, $"{name}.id")).Trim();

    /// <summary>A machine on which podman has these images and nothing else.</summary>
    internal async Task<Sandbox> StartAsync()
    {
        foreach (var (program, package) in new[]
        {
            ("podman", "podman"), ("runc", "runc"), ("nft", "nftables"), ("etcdctl", "etcd-client"),
        })
        {
            Tool.Require(program, $"Debian package {package}");
        }

        Assert.SkipUnless(Environment.IsPrivilegedProcess, "Only root may make networks and mounts.");
        if (_folder is null)
        {
            var script = Repository.At("tests/Kvorum.Deploy.Tests/image.sh");
            var (code, output) = await Tool.TryRunAsync(BuildLimit, script, [_own.Path]);
            Assert.True(code == 0, output);
            _folder = _own.Path;
        }

        var sandbox = Sandbox.Start(new Dictionary<string, string>
        {
            ["CONTAINERS_CONF"] = Path.Combine(_folder, "containers.conf"),
            ["CONTAINERS_STORAGE_CONF"] = Path.Combine(_folder, "storage.conf"),
            ["PATH"] = $"{_folder}:{Environment.GetEnvironmentVariable("PATH")}",
            ["DOCKER_HOST"] = $"unix://{ApiSocket}",
            ["DOCKER_BUILDKIT"] = "0", // Podman has only the classic builder's API.
            ["SDK_IMAGE"] = "localhost/kvorum-test-published",
            ["BASE_IMAGE"] = "localhost/kvorum-test-base",
        });
        // What a test that failed has left.
        var (cleaned, text) = await sandbox.RunAsync("podman rm --all --force && podman volume prune --force");
        Assert.True(cleaned == 0, text);
        return sandbox;
    }

    /// <summary>The same, with the API that Docker Compose calls.</summary>
    internal async Task<Sandbox> StartForComposeAsync()
    {
        Tool.Require("docker-compose", "conda-forge package docker-compose");
        var sandbox = await StartAsync();
        await sandbox.RunAsync("setsid --fork tests/Kvorum.Deploy.Tests/engine.sh < /dev/null &> /run/engine.log");
        await Wait.UntilAsync("podman's API", Wait.Usual, () => File.Exists(sandbox.Outside(ApiSocket)));
        return sandbox;
    }

    /// <summary>Writes an archive of each image, under a new name, for an engine that reaches no registry.</summary>
    internal async Task ExportAsync(string folder, params (string Image, string Name)[] images)
    {
        using var sandbox = await StartAsync();
        Directory.CreateDirectory(folder);
        foreach (var (image, name) in images)
        {
            var archive = $"docker-archive:{folder}/{image}:{name}";
            var (code, output) = await sandbox.RunAsync($"podman push {image} '{archive}'");
            Assert.True(code == 0, output);
        }
    }

    public void Dispose() => _own.Dispose();
}
