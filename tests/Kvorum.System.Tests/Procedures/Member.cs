namespace Kvorum.SystemTests.Procedures;

/// <summary>A node of a <see cref="Deployment"/>. Changes to its properties take effect at its next start.</summary>
internal sealed class Member(Deployment deployment, string name, int port) : IDisposable
{
    private KvorumProcess? _process;

    public string Name { get; set; } = name;

    public string DataDir { get; } = deployment.At(name);

    /// <summary>The client port; the peer port follows it.</summary>
    public int Port { get; set; } = port;

    /// <summary>Replaces <see cref="Port"/> for clients only.</summary>
    public int? ClientPort { get; set; }

    /// <summary>A machine that is not meant to be a member. Commands and checks leave it out.</summary>
    public bool IsOutsider { get; init; }

    public bool HasPeerTls { get; set; } = deployment.Setup.Tls != TlsKind.None;

    /// <summary>Null leaves the choice to the node.</summary>
    public string? Engine { get; set; } = deployment.Setup.Engine;

    /// <summary>Null for this build.</summary>
    public (string Name, string Program)? Release { get; set; }

    /// <summary>The real etcd, if <see cref="Start"/> runs that.</summary>
    public string? Etcd { get; set; }

    /// <summary>How it finds its cluster, and other settings. They replace the defaults of the same name.</summary>
    public string[] Flags { get; set; } = [];

    /// <summary>The names of settings that it starts without, such as <c>--archive</c>.</summary>
    public string[] Omitted { get; set; } = [];

    public Dictionary<string, string> Environment { get; } = deployment.Credentials.Environment;

    public string ClientUrl => deployment.ClientUrlAt(ClientPort ?? Port);

    public string PeerUrl => $"{(HasPeerTls ? "https" : "http")}://127.0.0.1:{Port + 1}";

    public KvorumProcess Process => _process ?? throw new InvalidOperationException($"{Name} was never started.");

    public bool IsRunning => _process is { HasExited: false };

    /// <summary>Whether the program that it was last started with has quotas.</summary>
    public bool SupportsQuotas { get; private set; }

    public string Log => _process?.Errors ?? "";

    /// <summary>The settings that etcd takes too.</summary>
    public IEnumerable<string> EtcdSettings => Flags.Concat(
    [
        $"--name={Name}", $"--data-dir={DataDir}", $"--listen-client-urls={ClientUrl}",
        $"--advertise-client-urls={ClientUrl}", $"--listen-peer-urls={PeerUrl}",
        $"--initial-advertise-peer-urls={PeerUrl}", .. deployment.Credentials.NodeFlags(HasPeerTls),
    ]).DistinctBy(flag => flag.Split('=')[0]);

    public IEnumerable<string> Settings => EtcdSettings.Concat(
    [
        .. Engine is null ? [] : (string[])[$"--engine={Engine}"], "--wal-segment-bytes=4MiB",
        .. deployment.Setup.HasArchive ? ArchiveCheck.Flags(deployment) : [],
    ]).ExceptBy(Omitted, flag => flag.Split('=')[0]);

    /// <summary>Whether it was last started with an archive, which etcd lacks.</summary>
    public bool HasArchive { get; private set; }

    /// <param name="once">Settings for this start only.</param>
    public void Start(params string[] once)
    {
        if (Etcd is not null)
        {
            StartEtcd(Etcd);
            return;
        }

        Launch(["serve", "--exit-when-stdin-closes", .. Settings, .. once]);
    }

    /// <summary>Starts Kvorum the way etcd is started: flags, but no command.</summary>
    public void StartAsEtcd() => Launch([.. Settings, "--exit-when-stdin-closes"]);

    /// <summary>Starts the real etcd.</summary>
    public void StartEtcd(string program) => Spawn(program, EtcdSettings, supportsQuotas: false);

    /// <returns>The exit code.</returns>
    public async Task<int> StopAsync()
    {
        Process.Signal(KvorumProcess.SigTerm);
        return await Process.WaitForExitAsync(Wait.Usual);
    }

    /// <summary>The machine fails and its disk is lost.</summary>
    public void Destroy()
    {
        Process.Kill();
        Directory.Delete(DataDir, recursive: true);
    }

    public void Dispose() => _process?.Dispose();

    private void Launch(IEnumerable<string> arguments)
    {
        if (!IsOutsider && !deployment.IsIdle)
        {
            deployment.Probe.Cover(ClientUrl);
        }

        Spawn(Release?.Program ?? KvorumProcess.Binary, arguments, supportsQuotas: true);
    }

    private void Spawn(string program, IEnumerable<string> arguments, bool supportsQuotas)
    {
        Assert.False(IsRunning, $"{Name} is running already.");
        HasArchive = arguments.Any(flag => flag.StartsWith("--archive=", StringComparison.Ordinal));
        _process?.Dispose();
        SupportsQuotas = supportsQuotas;
        _process = KvorumProcess.Start(program, arguments, Environment);
    }
}
