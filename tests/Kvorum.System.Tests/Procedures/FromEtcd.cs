namespace Kvorum.SystemTests.Procedures;

/// <summary>The ways from etcd to Kvorum. The workload begins on a real etcd, with users and certificates.</summary>
internal static class FromEtcd
{
    public static async Task ImportAsync(Deployment deployment)
    {
        await StartEtcdAsync(deployment);
        await MoveAsync(deployment, nodes: 3, ImportAndStartAsync);
    }

    public static async Task RestoreWithEtcdutlAsync(Deployment deployment)
    {
        await StartEtcdAsync(deployment);
        await MoveAsync(deployment, nodes: 3, async (member, file) =>
        {
            await EtcdutlAsync(member, file, "--bump-revision=1000000", "--mark-compacted");
            member.StartAsEtcd();
        });
    }

    /// <summary>The way back that docs/guide/migrate.md describes, and then forward again.</summary>
    public static async Task GoBackAsync(Deployment deployment)
    {
        await deployment.StartAsync();
        await MoveAsync(deployment, nodes: 1, async (member, file) =>
        {
            await EtcdutlAsync(member, file);
            member.StartEtcd(Tool.OfEtcd35("etcd"));
        });
        await deployment.Workload.ProgressAsync();
        await MoveAsync(deployment, nodes: 2, ImportAndStartAsync);
    }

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
            // The application keeps renewing its leases, and follows its address to Kvorum.
            await Deployment.RunAsync(KvorumProcess.Binary, ["migrate", "cut-over", "--quiet-time=0s", .. both]);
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

    private static async Task ImportAndStartAsync(Member member, string file)
    {
        await Deployment.RunAsync(KvorumProcess.Binary, ["import", file, .. member.Settings]);
        member.Start();
    }

    private static Task<KvorumProcess> EtcdutlAsync(Member member, string file, params string[] flags)
    {
        string[] known = ["--name", "--data-dir", "--initial-cluster", "--initial-advertise-peer-urls"];
        var settings = member.EtcdSettings.Where(flag => known.Contains(flag.Split('=')[0]));
        return Deployment.RunAsync(Tool.OfEtcd35("etcdutl"), ["snapshot", "restore", file, .. flags, .. settings]);
    }

    /// <summary>Moves to new nodes. The writers pause from the snapshot to the stop, so no write is lost.</summary>
    private static async Task MoveAsync(Deployment deployment, int nodes, Func<Member, string, Task> restoreAndStart)
    {
        var (source, file) = (deployment.Running[0], deployment.At($"for-{nodes}.db"));
        await deployment.Workload.PauseAsync(async () =>
        {
            await deployment.ServingAsync();
            await Deployment.RunAsync(
                Tool.OfEtcd35("etcdctl"),
                [
                    "snapshot", "save", file, $"--endpoints={source.ClientUrl}", "--dial-timeout=25s",
                    .. deployment.Credentials.CommandFlags(),
                ]);
            await deployment.StopAllAsync();
        });

        deployment.Workload.AllowLossSince(deployment.Workload.Position + 1);
        Member[] members = [.. Enumerable.Range(0, nodes).Select(_ => deployment.NewMember())];
        Deployment.Introduce(members);
        foreach (var member in members)
        {
            await restoreAndStart(member, file);
        }
    }
}
