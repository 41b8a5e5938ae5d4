using Kvorum.Kv;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Documents;

namespace Kvorum.Server.Tests.Etcd.Snapshots;

/// <summary>Quotas and the owners of leases in snapshots.</summary>
public sealed partial class EtcdImportTests
{
    private static readonly Quota[] Quotas =
        [new PrefixQuota("app/"u8.ToArray()) { KeysMax = 1 }, new UserQuota("ann") { LeasesMax = 1 }];

    [Fact]
    public async Task A_restored_node_has_the_quotas_their_use_and_the_owners_of_its_backup()
    {
        await SaveWithQuotasAsync();
        EtcdImport.Run(_cluster.Options(1), Snapshot);

        Assert.Equal(ClusterVersion.Quotas, MemberMetadata.Load(_cluster.Options(1).DataPath)?.Format);
        var node = (await _cluster.StartAsync(_cluster.Options(1))).Node;
        using var capture = await node.CaptureAsync(Cancel);
        Assert.Equal(Quotas, node.Quotas.All);
        Assert.Equal((105, 1), (node.Quotas.Prefixes[0].Bytes, node.Quotas.Prefixes[0].Keys));
        Assert.Equal([(-5, "root"), (7, "root")], capture.State.Leases.Select(lease => (lease.Id, lease.Owner)));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Etcd_opens_a_backup_with_quotas_and_what_it_wrote_counts_after_the_way_back()
    {
        EtcdCtl.Require();
        await SaveWithQuotasAsync();
        using (var etcd = await EtcdProcess.RestoreAsync(Snapshot))
        {
            foreach (var command in (string[])["put app/2 v", "lease revoke 7", $"snapshot save {Snapshot}"])
            {
                var run = await EtcdCtl.TryRunAsync(etcd.ClientUrl, "", ["--dial-timeout=30s", .. command.Split(' ')]);
                Assert.DoesNotContain("Error", run.Output);
            }
        }

        EtcdImport.Run(_cluster.Options(1), Snapshot);
        var node = (await _cluster.StartAsync(_cluster.Options(1))).Node;
        using var capture = await node.CaptureAsync(Cancel);
        Assert.Equal((111, 2), (node.Quotas.Prefixes[0].Bytes, node.Quotas.Prefixes[0].Keys));
        Assert.Equal([("root", 1)], node.Holders.Select(holder => (holder.Name, holder.Leases)));
    }

    [Theory]
    [InlineData(QuotaBuckets.Quotas)]
    [InlineData(QuotaBuckets.Owners)]
    public void A_malformed_quota_or_owner_fails_the_import(string bucket)
    {
        Write([new BucketRow(new byte[8], new byte[] { 0xFF })], bucket);
        var error = Assert.Throws<InvalidDataException>(
            () => EtcdImport.Run(_cluster.Options(1), Snapshot, new EtcdImportOptions { MayLackHash = true }));
        Assert.Contains($"'{bucket}' is malformed", error.Message);
    }

    private async Task SaveWithQuotasAsync()
    {
        var root = new AuthChange(AuthAction.AddUser) { User = "root", Role = "root" };
        Command[] commands =
        [
            new SetClusterVersion(ClusterVersion.Quotas), .. Quotas.Select(quota => new SetQuota(quota)),
            new Put("app/1"u8.ToArray(), new byte[3]), new Put("app/1"u8.ToArray(), new byte[100]),
            root, root with { Action = AuthAction.GrantRole }, new AuthChange(AuthAction.Enable),
            new LeaseGrant(7, 600), new LeaseGrant(-5, 600), new AuthChange(AuthAction.Disable),
        ];
        foreach (var command in commands)
        {
            await ProposeAsync(command with { Identity = new("root", ulong.MaxValue) });
        }

        await SaveAsync();
    }
}
