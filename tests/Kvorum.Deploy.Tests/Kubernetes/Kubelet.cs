using System.Collections.Concurrent;
using System.Text.Json.Nodes;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>Stands in for the scheduler and the kubelet of one namespace: it runs every pod in a sandbox.</summary>
internal sealed class Kubelet : IAsyncDisposable
{
    /// <summary>The tag of an image whose 'serve' fails at once. Its other commands work.</summary>
    public const string BrokenTag = "broken";

    private readonly TemporaryDirectory _directory = new();
    private readonly Sandbox _sandbox = Sandbox.Start(new Dictionary<string, string>());
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentDictionary<string, Pod> _podsByUid = [];
    private readonly ConcurrentDictionary<string, Lazy<Task<string>>> _volumes = [];
    private readonly ConcurrentDictionary<string, bool> _down = [];
    private readonly Task _watching;

    public Kubelet(ControlPlane plane, string space, bool isIPv6)
    {
        (Plane, Space) = (plane, space);
        Network = new PodNetwork(_sandbox, isIPv6) { Services = { ApiPort } };
        _watching = WatchAsync();
    }

    public ControlPlane Plane { get; }

    public string Space { get; }

    public PodNetwork Network { get; }

    /// <summary>The folders of programs by image tag. Every other tag has the program under test.</summary>
    public Dictionary<string, string> Programs { get; } = [];

    /// <summary>Such as "delete kvorum-3" and "exit 0 scale".</summary>
    public ConcurrentQueue<string> Events { get; } = [];

    /// <summary>Crashes, failures of this class, and deletions of members that the quorum needed.</summary>
    public ConcurrentQueue<string> Faults { get; } = [];

    public IEnumerable<Pod> Pods => _podsByUid.Values;

    private int ApiPort => Plane.Server.Http.BaseAddress?.Port ?? 0;

    /// <summary>The pod that has this name now.</summary>
    public Pod? Find(string name) => Pods.SingleOrDefault(pod => pod.Name == name && !pod.IsGone);

    /// <summary>No container of a pod with this name starts while it is down.</summary>
    public bool IsDown(string name) => _down.GetValueOrDefault(name);

    public void SetDown(string name, bool isDown) => _down[name] = isDown;

    /// <summary>A directory that belongs to the pods' group, as with fsGroup.</summary>
    public Task<string> VolumeAsync(string key) => _volumes.GetOrAdd(key, _ => new(async () =>
    {
        await Tool.RunAsync("install", _directory.Path, "-d", "-m", "2775", "-g", "1654", key);
        return _directory.At(key);
    })).Value;

    public async Task<Container> CreateContainerAsync(JsonNode pod, JsonNode container)
    {
        var (name, security) = ($"{pod["metadata"]?["name"]}", pod["spec"]?["securityContext"]);
        var command = await ContainerCommand.OfAsync(Plane, Space, name, container);
        command.Variables["KUBERNETES_SERVICE_HOST"] = "127.0.0.1";
        command.Variables["KUBERNETES_SERVICE_PORT"] = $"{ApiPort}";
        var created = new Container
        {
            Sandbox = _sandbox,
            Pod = name,
            Root = _directory.At($"root-{Guid.NewGuid()}"),
            User = $"{security?["runAsUser"]}:{security?["runAsGroup"]}",
            WorkingDirectory = (string?)container["workingDir"] ?? "/",
            Command = command,
        };
        List<(string, string, bool)> mounts = [];
        foreach (var mount in container.Items("volumeMounts"))
        {
            var volume = pod["spec"].Items("volumes").Single(volume => $"{volume["name"]}" == $"{mount["name"]}");
            mounts.Add((await SourceAsync(pod, volume), $"{mount["mountPath"]}", (bool?)mount["readOnly"] is true));
        }

        var tag = $"{container["image"]}".Split(':')[^1];
        created.Create(Programs.GetValueOrDefault(tag, KvorumProcess.Folder), Hosts(), mounts);
        if (tag == BrokenTag)
        {
            var script = $"{Directory.CreateDirectory($"{created.Root}/opt/first")}/kvorum";
            await File.WriteAllTextAsync(script, "#!/bin/sh\ntest \"$1\" != serve && exec /opt/kvorum/kvorum \"$@\"\n");
            await Tool.RunAsync("chmod", created.Root, "+x", script);
        }

        return created;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _watching;
        await Task.WhenAll(Pods.Select(pod => pod.DisposeAsync().AsTask()));
        Network.Dispose();
        _sandbox.Dispose();
        _directory.Dispose();
        _stop.Dispose();
    }

    /// <summary>In place of the cluster's DNS.</summary>
    private string Hosts() => "127.0.0.1 localhost\n" + string.Concat(
        Enumerable.Range(0, Release.PodsMax).Select(Release.NameOf)
            .Select(pod => $"{Network.AddressOf(pod)} {pod}.kvorum-nodes {pod}.kvorum-nodes.{Space}.svc\n"));

    private async Task<string> SourceAsync(JsonNode pod, JsonNode volume)
    {
        var objects = $"/api/v1/namespaces/{Space}";
        if (volume["persistentVolumeClaim"]?["claimName"] is { } claimName)
        {
            var claim = await Plane.SendAsync(HttpMethod.Get, $"{objects}/persistentvolumeclaims/{claimName}");
            return await VolumeAsync($"{claim["metadata"]?["uid"]}");
        }

        var directory = await VolumeAsync($"{pod["metadata"]?["uid"]}-{volume["name"]}");
        if (volume["secret"]?["secretName"] is { } secretName)
        {
            var secret = await Plane.SendAsync(HttpMethod.Get, $"{objects}/secrets/{secretName}");
            foreach (var (key, value) in secret["data"]?.AsObject() ?? [])
            {
                await File.WriteAllBytesAsync($"{directory}/{key}", Convert.FromBase64String($"{value}"));
            }
        }
        else if (volume["projected"] is not null)
        {
            var token = await Plane.SendAsync(
                HttpMethod.Post, $"{objects}/serviceaccounts/{pod["spec"]?["serviceAccountName"]}/token",
                new JsonObject { ["spec"] = new JsonObject() });
            await File.WriteAllTextAsync($"{directory}/token", $"{token["status"]?["token"]}");
            await File.WriteAllTextAsync($"{directory}/namespace", Space);
            File.Copy(Plane.Server.AuthorityPath, $"{directory}/ca.crt", overwrite: true);
        }

        return directory;
    }

    private async Task WatchAsync()
    {
        try
        {
            using var lines = new StreamReader(await Plane.Server.Http.GetStreamAsync(
                new Uri($"/api/v1/namespaces/{Space}/pods?watch=true", UriKind.Relative), _stop.Token));
            while (await lines.ReadLineAsync(_stop.Token) is { } line && JsonNode.Parse(line) is { } change)
            {
                Assert.NotEqual("ERROR", $"{change["type"]}");
                var json = change["object"] ?? change;
                var pod = _podsByUid.GetOrAdd($"{json["metadata"]?["uid"]}", _ => new Pod(this, json));
                var isDeleted = json["metadata"]?["deletionTimestamp"] is not null || $"{change["type"]}" == "DELETED";
                if (isDeleted && !pod.IsDeleted)
                {
                    await CheckDeletionAsync(pod);
                    Events.Enqueue($"delete {pod.Name}");
                    pod.Delete();
                }
            }

            Faults.Enqueue("The watch of pods ended.");
        }
        catch (Exception error) when (error is OperationCanceledException or IOException)
        {
            Faults.Enqueue($"The watch of pods ended: {error.Message}");
        }
    }

    /// <summary>One or two members have no quorum without any of them.</summary>
    private async Task CheckDeletionAsync(Pod deleted)
    {
        var set = await Plane.FindAsync($"/apis/apps/v1/namespaces/{Space}/statefulsets/kvorum");
        var members = Enumerable.Range(0, (int?)set?["spec"]?["replicas"] ?? 0).Select(Release.NameOf).ToArray();
        var serving = members.Where(name => Find(name) is { IsReady: true, IsDeleted: false }).ToArray();
        if (members.Length > 2 && serving.Contains(deleted.Name) && serving.Length - 1 <= members.Length / 2)
        {
            Faults.Enqueue($"{deleted.Name} was deleted while only {string.Join(" and ", serving)} were ready.");
        }
    }
}
