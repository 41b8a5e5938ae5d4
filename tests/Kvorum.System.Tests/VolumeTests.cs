using System.Runtime.Versioning;
using Kvorum.RocksDb;

namespace Kvorum.SystemTests;

/// <summary>Data directories as container platforms provide them.</summary>
[SupportedOSPlatform("linux")]
[Trait("Campaign", "sample")]
public sealed class VolumeTests
{
    [Fact]
    public Task An_arbitrary_uid_on_a_read_only_root_serves_from_root_owned_mounts_and_repairs_its_log() =>
        Cluster.RunAsync(2, async cluster =>
        {
            var leader = await cluster.LeaderAsync();
            var node = cluster.Add();
            using var wal = SmallDisk.TryMount(Path.Combine(node.DataDir, "wal"), 32 << 20, out var reason);
            Assert.SkipWhen(wal is null, reason);
            node.Launcher = Container(node.DataDir, uid: 47_110);
            var refusal = await RunAsync([.. node.Launcher, KvorumProcess.Binary, "--version"]);
            Assert.SkipWhen(refusal is not null, $"Another user cannot run the program here: {refusal}");
            node.Environment["KVORUM_ENGINE"] = RocksLibrary.Missing is null ? "rocksdb" : "memory";

            node.Start();
            await cluster.VotesAsync(node);
            await UntilReadinessAsync(node, 200);
            for (var i = 0; i < 10; i++)
            {
                await node.PutAsync($"key-{i}", $"value-{i}");
            }

            Assert.Equal(0, await node.StopAsync());
            var segment = Directory.GetFiles(wal.Path, "*.wal").Single();
            var bytes = await File.ReadAllBytesAsync(segment);
            bytes[bytes.AsSpan().IndexOf("value-3"u8)] ^= 1;
            await File.WriteAllBytesAsync(segment, bytes);
            await leader.PutAsync("later", "value");

            node.Launcher = Container(node.DataDir, uid: 47_111); // Its files belong to another user, too.
            node.Start();
            await UntilReadinessAsync(node, 200);
            Assert.Equal(("value-3", "value"), (await node.GetAsync("key-3"), await node.GetAsync("later")));
            var kept = Path.Combine(node.DataDir, "wal.damaged", Path.GetFileName(segment));
            Assert.Equal(bytes, await File.ReadAllBytesAsync(kept));
            node.Kill();
        });

    [Fact]
    public async Task A_node_that_refuses_writes_for_lack_of_space_is_alive_and_not_ready()
    {
        using var directory = new TemporaryDirectory();
        using var disk = SmallDisk.TryMount(directory.At("n1/wal"), 4 << 20, out var reason);
        Assert.SkipWhen(disk is null, reason);
        await Cluster.RunAsync(
            1,
            async cluster =>
            {
                var node = await cluster.LeaderAsync();
                disk.Fill();
                await Wait.UntilAsync("a refused write", Wait.Usual, async () =>
                    (await node.SendAsync(HttpMethod.Put, "/v1/kv/key", new string('x', 20_000))).Status == 507);
                await UntilReadinessAsync(node, 503);
                var (_, checks) = await node.SendAsync(HttpMethod.Get, "/readyz");
                Assert.Contains("[-]disk failed: the disk is full", checks, StringComparison.Ordinal);
                Assert.Equal(200, (await node.SendAsync(HttpMethod.Get, "/livez")).Status);
                disk.Free();
                await UntilReadinessAsync(node, 200);
                await node.PutAsync("key", "value");
            },
            directory.At, "--wal-segment-bytes", "256KiB");
    }

    /// <summary>
    /// What kubelet does for deploy/kubernetes/statefulset.yaml, in a mount namespace of its own. The volume's parent
    /// is unreadable, and the uid has no passwd entry.
    /// </summary>
    private static string[] Container(string volume, int uid) =>
    [
        "unshare", "--mount", "--propagation", "private", "sh", "-ec",
        $"""
        chmod 711 "$0/.."
        chgrp -R 1654 "$0"; chmod -R g+rwX "$0"
        for root in "$0" "$0/wal"; do chmod 2775 "$root"; install -d -m 700 "$root/lost+found"; done
        mount --rbind "$0" "$0"
        mount -o remount,bind,ro /
        HOME=/ TMPDIR=/ exec setpriv --reuid={uid} --regid={uid} --groups=1654 --bounding-set=-all "$@"
        """,
        volume,
    ];

    /// <returns>Null on success, else stderr.</returns>
    private static async Task<string?> RunAsync(string[] command)
    {
        using var process = KvorumProcess.Start("env", command, new Dictionary<string, string>());
        return await process.WaitForExitAsync(Wait.Usual) == 0 ? null : process.Errors;
    }

    private static Task UntilReadinessAsync(ClusterNode node, int status) => Wait.UntilAsync(
        $"/readyz to answer {status}", Wait.Usual,
        async () => (await node.SendAsync(HttpMethod.Get, "/readyz")).Status == status);
}
