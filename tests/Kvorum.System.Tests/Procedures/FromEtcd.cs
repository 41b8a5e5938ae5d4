using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Procedures;

/// <summary>The ways from etcd to Kvorum. The workload begins on a real etcd, with users and certificates.</summary>
internal static class FromEtcd
{
    public static Task ImportAsync(Deployment deployment) => FromSnapshotAsync(deployment, async (member, file) =>
    {
        await Deployment.RunAsync(KvorumProcess.Binary, ["import", file, .. member.Settings]);
        member.Start();
    });

    public static Task RestoreWithEtcdutlAsync(Deployment deployment) =>
        FromSnapshotAsync(deployment, async (member, file) =>
        {
            string[] known = ["--name", "--data-dir", "--initial-cluster", "--initial-advertise-peer-urls"];
            await Deployment.RunAsync(
                Tool.OfEtcd35("etcdutl"),
                [
                    "snapshot", "restore", file, "--bump-revision=1000000", "--mark-compacted",
                    .. member.EtcdSettings.Where(flag => known.Contains(flag.Split('=')[0])),
                ]);
            member.StartAsEtcd();
        });

    public static async Task MigrateAsync(Deployment deployment)
    {
        var etcd = await StartEtcdAsync(deployment);
        Member[] members = [.. Enumerable.Range(0, 3).Select(i => deployment.NewMember(deployment.HiddenPort(i)))];
        Deployment.Introduce(members);
        deployment.Probe.Rules = ProbeRules.SecretOnly;
        Array.ForEach(members, member => member.Start());
        string[] target =
        [
            $"--endpoints={string.Join(',', members.Select(member => member.ClientUrl))}", "--timeout=25s",
            .. deployment.Credentials.CommandFlags(),
        ];
        string[] both = [.. target, $"--from={etcd.ClientUrl}", .. deployment.Credentials.CommandFlags("--from-")];
        using var copy = KvorumProcess.Start(["migrate", .. both]);
        await Wait.UntilAsync("the comparison", 2 * Wait.Usual, async () =>
        {
            Assert.False(copy.HasExited, copy.Errors);
            using var status = KvorumProcess.Start(["migrate", "status", .. target]);
            await status.WaitForExitAsync(Wait.Usual); // It fails until the nodes are up.
            return status.Output.Contains("compared", StringComparison.Ordinal);
        });

        await deployment.Workload.ProgressAsync();
        await deployment.Workload.PauseAsync(async () =>
        {
            await Deployment.RunAsync(KvorumProcess.Binary, ["migrate", "cut-over", .. both]);
            await etcd.StopAsync();
            await deployment.ServingAsync();
            deployment.Probe.Rules = ProbeRules.Strict;

            // The clients' address now leads to Kvorum.
            await members[0].StopAsync();
            members[0].Flags = [$"--listen-client-urls={members[0].ClientUrl},{etcd.ClientUrl}", .. members[0].Flags];
            members[0].Start();
        });
    }

    private static async Task<Member> StartEtcdAsync(Deployment deployment)
    {
        var etcd = deployment.NewMember();
        Deployment.Introduce(etcd);
        etcd.StartEtcd(Tool.OfEtcd35("etcd"));
        await deployment.BeginAsync();
        return etcd;
    }

    /// <summary>The writers pause between the snapshot and etcd's stop, so no write may be lost.</summary>
    private static async Task FromSnapshotAsync(Deployment deployment, Func<Member, string, Task> restoreAndStart)
    {
        var (etcd, file) = (await StartEtcdAsync(deployment), deployment.At("etcd.db"));
        await deployment.Workload.PauseAsync(async () =>
        {
            await deployment.EtcdctlAsync("snapshot", "save", file);
            await etcd.StopAsync();
        });

        deployment.Workload.AllowLossSince(deployment.Workload.Position + 1);
        Member[] members = [deployment.NewMember(), deployment.NewMember(), deployment.NewMember()];
        Deployment.Introduce(members);
        foreach (var member in members)
        {
            await restoreAndStart(member, file);
        }
    }
}
