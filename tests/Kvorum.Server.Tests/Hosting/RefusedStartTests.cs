using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Documents;
using Kvorum.Server.Hosting.Startup;
using Kvorum.Server.Peers;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Tests.Hosting;

/// <summary>A start decides before it writes.</summary>
public sealed class RefusedStartTests
{
    [Fact]
    public async Task A_refused_start_changes_no_file_but_the_lock_and_the_record_of_splits()
    {
        await using TestCluster cluster = new(3), other = new(1);
        var backup = await ReplacedClusterTests.WriteAndStopAsync(cluster);
        var member = cluster.Options(1);
        var image = $"{member.DataPath}.image";
        Directory.Move(member.DataPath, image);
        RestartedNodeTests.Copy(cluster.Options(2).DataPath, $"{member.DataPath}.n2");
        await ReplacedClusterTests.StartMajorityAsync(cluster);
        using var busy = new TcpListener(IPAddress.Loopback, other.ClientPort(1));
        busy.Start();
        HashSet<StartCase> cases = [];

        foreach (var (refusal, options, prepare) in Refusals(cluster, other, backup))
        {
            RestartedNodeTests.Copy(image, member.DataPath);
            prepare?.Invoke();
            var before = FilesIn(member.DataPath);

            var error = await Assert.ThrowsAnyAsync<IOException>(() => cluster.StartAsync(options));

            Assert.Contains(refusal, error.Message, StringComparison.Ordinal);
            var after = FilesIn(member.DataPath);
            if (refusal == "cannot be renamed")
            {
                // Only the log has the members' names, and an open log may preallocate an empty segment.
                var spare = Path.Combine(member.DataPath, "wal", "spare");
                before.RemoveWhere(file => file.StartsWith(spare, StringComparison.Ordinal));
                after.RemoveWhere(file => file.StartsWith(spare, StringComparison.Ordinal));
            }

            Assert.True(before.SetEquals(after), $"{refusal}: {string.Join(", ", after.Except(before))}");
            _ = Record.Exception(() => cases.Add(DirectoryState.Read(member.DataPath).CaseFor(options)));
            Directory.Delete(member.DataPath, recursive: true);
        }

        Assert.DoesNotContain(Enum.GetValues<StartCase>().Except(cases), one => $"{one}".Contains("Refuse"));
    }

    [Fact]
    public async Task A_force_that_was_refused_for_its_settings_works_with_the_right_ones()
    {
        await using var cluster = new TestCluster(3);
        await ReplacedClusterTests.WriteAndStopAsync(cluster);
        var forced = cluster.Options(1) with { ForcesNewCluster = true };
        File.Delete(Path.Combine(forced.DataPath, MemberMetadata.FileName));
        await Assert.ThrowsAnyAsync<IOException>(
            () => cluster.StartAsync(forced with { InitialCluster = [forced.InitialCluster[0]] }));

        await cluster.StartAsync(forced);

        Assert.Equal("value", await cluster.GetUntilAsync(1, "/v1/kv/key", 200));
    }

    private static (string Refusal, ServerOptions Options, Action? Prepare)[] Refusals(
        TestCluster cluster, TestCluster other, string backup)
    {
        var member = cluster.Options(1);
        var path = member.DataPath;
        var alone = member with { InitialCluster = [member.InitialCluster[0]] };
        var forced = member with { ForcesNewCluster = true };
        var moved = other.Options(1).ListenPeerUrls;
        var renamed = member with { Name = "n2", ListenPeerUrls = moved, InitialCluster = [new("n2", moved[0])] };
        return
        [
            ("listen-client-urls", forced with { ListenClientUrls = other.Options(1).ListenClientUrls }, null),
            ("with the token", forced with { InitialClusterToken = "other" }, null),
            ("volume mounted", forced, Empty),
            ("found that of node n1", renamed, () => File.Delete(At("identity"))),
            ("was replaced", member, () => File.WriteAllText(At("replaced.txt"), "was replaced")),
            ("expected cluster", alone, () => File.Delete(At(MemberMetadata.FileName))),
            ("expected cluster", alone with { ForcesNewCluster = true }, () =>
                File.Delete(At(MemberMetadata.FileName))),
            ("cannot read the node's identity", forced, () => File.WriteAllText(At(MemberMetadata.FileName), "{")),
            ("identity file is damaged", forced, () => File.WriteAllText(At("identity"), "x")),
            ("is missing beside", member, WasForced + (Action)(() => File.Delete(At("identity")))),
            ("--wal-dir", forced with { WalPath = $"{path}.wal" }, null),
            ("incomplete restore", member, Empty + (Action)(() => File.WriteAllText(At("restore.incomplete"), ""))),
            ("data directory of etcd", member, Empty + (Action)(() => Directory.CreateDirectory(At("member")))),
            ("lists no other member", alone with { IsExistingCluster = true }, Empty),
            ("cannot be renamed", renamed, WasForced),
            ("already running", renamed, Empty + (Action)(() => RestartedNodeTests.Copy($"{path}.n2", path))),
            ("already running", renamed with { InitialCluster = member.InitialCluster }, Empty),
            ("still has a leader", forced, null),
            ("still has a leader", alone with { WalPath = $"{path}.wal" },
                Empty + (Action)(() => EtcdImport.Run(alone, backup))),
        ];

        string At(string name) => Path.Combine(path, name);

        void WasForced() => File.WriteAllText(At(ForcedCluster.DoneName), "");

        void Empty()
        {
            Directory.Delete(path, recursive: true);
            Directory.CreateDirectory(path);
        }
    }

    private static HashSet<string> FilesIn(string path) =>
    [
        .. Directory.GetFiles(path, "*", SearchOption.AllDirectories)
            .Where(file => Path.GetFileName(file) is not ("lock" or SplitRecord.FileName))
            .Select(file => $"{file} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(file)))}"),
    ];
}
