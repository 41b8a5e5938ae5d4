namespace Kvorum.TestSupport;

/// <summary>A real etcd with one member on loopback. Disposing kills it and deletes its data.</summary>
public sealed class EtcdProcess : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    private EtcdProcess(string program, string[] flags)
    {
        var port = FreePorts.Block(2);
        var peer = $"http://127.0.0.1:{port + 1}";
        ClientUrl = $"http://127.0.0.1:{port}";
        Process = KvorumProcess.Start(
            program,
            [
                $"--data-dir={_directory.At("data")}", $"--listen-client-urls={ClientUrl}",
                $"--advertise-client-urls={ClientUrl}", $"--listen-peer-urls={peer}",
                $"--initial-advertise-peer-urls={peer}", $"--initial-cluster=default={peer}", .. flags,
            ],
            new Dictionary<string, string> { ["ETCD_UNSUPPORTED_ARCH"] = "arm64" });
    }

    public string ClientUrl { get; }

    public Uri Url => new(ClientUrl);

    public KvorumProcess Process { get; }

    /// <summary>The path of etcd 3.4; or skips the test.</summary>
    public static string Require() => Tool.Require("etcd", "Debian package etcd-server");

    /// <summary>Starts from a snapshot, whose data directory is created beside it.</summary>
    public static async Task<EtcdProcess> RestoreAsync(string snapshot)
    {
        var data = $"--data-dir={snapshot}.{Guid.NewGuid():N}";
        await EtcdCtl.RunAsync([], "snapshot", "restore", snapshot, data);
        return await StartAsync(data);
    }

    /// <summary>Returns when it serves clients. Skips the test where etcd is not installed.</summary>
    public static Task<EtcdProcess> StartAsync(params string[] flags) => StartVersionAsync("3.4", flags);

    /// <param name="version">3.4 or 3.5.</param>
    public static async Task<EtcdProcess> StartVersionAsync(string version, params string[] flags)
    {
        var etcd = new EtcdProcess(version == "3.5" ? Tool.OfEtcd35("etcd") : Require(), flags);
        try
        {
            await Wait.UntilAsync("etcd to start", 2 * Wait.Usual, () => etcd.Process.HasExited
                || etcd.Process.Errors.Contains("ready to serve client requests", StringComparison.Ordinal));
            Assert.False(etcd.Process.HasExited, etcd.Process.Errors);
            return etcd;
        }
        catch
        {
            etcd.Dispose();
            throw;
        }
    }

    public void Dispose()
    {
        Process.Dispose();
        _directory.Dispose();
    }
}
