using System.Text;
using Kvorum.Kv;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Documents;
using Kvorum.Server.Tests.Hosting;

namespace Kvorum.Server.Tests.Etcd.Snapshots;

/// <summary>Users and roles in snapshots, in both directions.</summary>
public sealed partial class EtcdImportTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_restored_node_has_the_users_of_its_backup_before_it_has_a_quorum(bool isEnabled)
    {
        await ProposeAsync(new SetClusterVersion(ClusterVersion.Authentication));
        await ProposeAsync(new TokenChange(TokenAction.SetMemberSecret, 7));
        foreach (var (name, hash) in new[] { ("😀", null), ("\uFFFD", ""), ("root", "$2a$hash") })
        {
            var change = new AuthChange(AuthAction.AddUser) { User = name, Role = name, PasswordHash = hash };
            await ProposeAsync(change);
            await ProposeAsync(change with { Action = AuthAction.AddRole });
            await ProposeAsync(change with { Action = AuthAction.GrantRole });
        }

        await ProposeAsync(new AuthChange(isEnabled ? AuthAction.Enable : AuthAction.Disable));
        await SaveAsync();
        var result = EtcdImport.Run(_cluster.Options(1), Snapshot);
        Assert.Equal((3, 3, isEnabled), (result.UserCount, result.RoleCount, result.IsAuthEnabled));
        Assert.Equal(ClusterVersion.Authentication, MemberMetadata.Load(_cluster.Options(1).DataPath)?.Format);

        var node = (await _cluster.StartAsync(_cluster.Options(1))).Node;
        using var capture = await node.CaptureAsync(Cancel);
        var auth = capture.State.Auth;
        Assert.Equal((isEnabled, 10UL, UInt128.Zero), (auth.IsEnabled, auth.Revision, auth.MemberSecret));
        Assert.Equal(["$2a$hash", "", null], auth.Users.Select(user => user.PasswordHash));
        Assert.All(auth.Users, user => Assert.Equal(user.Name, Assert.Single(user.Roles)));
        Assert.Equal(ClusterVersion.Authentication, node.Status.RequiredVersion);
    }

    [Theory]
    [InlineData("auth", "authEnabled", "01", "without a root user")]
    [InlineData("auth", "authEnabled", "02", "malformed row")]
    [InlineData("auth", "authRevision", "FFFFFFFFFFFFFFFF", "out of range")]
    [InlineData("authUsers", "a\nb", "", "control character")]
    [InlineData("authUsers", "\u00FF", "", "not UTF-8")]
    [InlineData("authRoles", "r", "1205", "cannot be restored")]
    public void Users_that_cannot_be_kept_fail_the_import(string bucket, string key, string value, string reason)
    {
        Write([new BucketRow(Encoding.Latin1.GetBytes(key), Convert.FromHexString(value))], bucket);
        var error = Assert.Throws<InvalidDataException>(
            () => EtcdImport.Run(_cluster.Options(1), Snapshot, new EtcdImportOptions { MayLackHash = true }));
        Assert.Contains(reason, error.Message);
        Assert.DoesNotContain('\n', error.Message);
        Assert.False(Directory.Exists(_cluster.Options(1).DataPath));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Passwords_and_permissions_survive_the_way_from_etcd_and_back()
    {
        EtcdCtl.Require();
        using (var source = await EtcdProcess.StartAsync("--bcrypt-cost=4"))
        {
            string[] commands =
            [
                "put r1 stored", "user add root:r", "user add ann:a", "user add cert --no-password", "role add app",
                "role grant-permission app read r --prefix", "role grant-permission app write w",
                "role grant-permission app readwrite x --from-key", "user grant-role ann app", "auth enable",
                $"--user=root:r snapshot save {Snapshot}",
            ];
            foreach (var command in commands)
            {
                Assert.DoesNotContain("Error", await RunAsync(source, command));
            }
        }

        var original = AuthRows();
        await using var cluster = new TestCluster(nodes: 1);
        Assert.True(EtcdImport.Run(cluster.Options(1), Snapshot).IsAuthEnabled);
        using var capture = await (await cluster.StartAsync(cluster.Options(1))).Node.CaptureAsync(Cancel);
        Assert.Equal(
            [KeyAccess.Read, KeyAccess.Write, KeyAccess.ReadWrite],
            capture.State.Auth.FindRole("app")?.Permissions.Select(permission => permission.Access));
        await SaveAsync(capture);
        Assert.Equal(original, AuthRows());

        using var restored = await EtcdProcess.RestoreAsync(Snapshot);
        Assert.Contains("stored", await RunAsync(restored, "--user=ann:a get r1"));
        Assert.Contains("permission denied", await RunAsync(restored, "--user=ann:a put r1 v"));
        Assert.Contains("user name is empty", await RunAsync(restored, "get r1"));

        static async Task<string> RunAsync(EtcdProcess server, string command) =>
            (await EtcdCtl.TryRunAsync(server.ClientUrl, "", ["--dial-timeout=30s", .. command.Split(' ')])).Output;
    }

    private string[] AuthRows()
    {
        using var file = File.OpenRead(Snapshot);
        string[] buckets = ["auth", "authRoles", "authUsers"];
        var rows = buckets.SelectMany(new BoltReader(file, Snapshot).Read);
        return [.. rows.Select(row => $"{Convert.ToHexString(row.Key.Span)} {Convert.ToHexString(row.Value.Span)}")];
    }
}
