namespace Kvorum.SystemTests.Running;

/// <summary>A real etcd with one member on loopback. Disposing kills it and deletes its data.</summary>
public sealed class EtcdProcess : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    private EtcdProcess(string[] flags)
    {
        var port = FreePorts.Block(2);
        var peer = $"http://127.0.0.1:{port + 1}";
        ClientUrl = $"http://127.0.0.1:{port}";
        Process = KvorumProcess.Start(
            "etcd",
            [
                $"--data-dir={_directory.At("data")}", $"--listen-client-urls={ClientUrl}",
                $"--advertise-client-urls={ClientUrl}", $"--listen-peer-urls={peer}",
                $"--initial-advertise-peer-urls={peer}", $"--initial-cluster=default={peer}", .. flags,
            ],
            new Dictionary<string, string> { ["ETCD_UNSUPPORTED_ARCH"] = "arm64" });
    }

    public string ClientUrl { get; }

    public KvorumProcess Process { get; }

    /// <summary>Returns when it serves clients. Skips the test where etcd is not installed.</summary>
    public static async Task<EtcdProcess> StartAsync(params string[] flags)
    {
        Tool.Require("etcd", "Debian package etcd-server");
        var etcd = new EtcdProcess(flags);
        try
        {
            await Wait.UntilAsync(
                "etcd to start", Wait.Usual,
                () => etcd.Process.Errors.Contains("ready to serve client requests", StringComparison.Ordinal));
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
