using System.Text.RegularExpressions;

namespace Kvorum.SystemTests.Procedures;

/// <summary>The procedures of docs/guide/operations.md that add, replace, remove and move members.</summary>
internal static class Membership
{
    public static async Task JoinAsync(Deployment deployment)
    {
        await deployment.StartAsync();
        Join(deployment, deployment.NewMember());
        await deployment.SettledAsync();

        // RocksDB does not replay what it has applied, so it must remember the new member itself.
        var members = deployment.Running.ToList();
        Assert.All(await deployment.StopAllAsync(), code => Assert.Equal(0, code));
        members.ForEach(member => member.Start());
    }

    public static void Join(Deployment deployment, Member member)
    {
        member.Flags = [$"--join={deployment.Endpoints}", .. deployment.Credentials.JoinFlags()];
        member.Start();
    }

    public static async Task AddAsync(Deployment deployment)
    {
        await deployment.StartAsync();
        await StartAsPrintedAsync(deployment, "add");
    }

    public static async Task MoveLearnerAsync(Deployment deployment)
    {
        await deployment.StartAsync();
        var learner = await StartAsPrintedAsync(deployment, "add", "--learner");
        await learner.StopAsync();
        (learner.Port, learner.Flags) = (deployment.NextPort(), []);
        learner.Start();
        await PromoteAsync(deployment, learner);
    }

    /// <summary>etcd's runbook: remove the failed member, add another, and start it with the printed values.</summary>
    public static async Task ReplaceWithEtcdctlAsync(Deployment deployment)
    {
        await deployment.StartAsync();
        var dead = await deployment.FollowerAsync();
        var id = await deployment.IdOfAsync(dead);
        dead.Destroy();
        await deployment.EtcdctlAsync("member", "remove", id);
        await deployment.SettledAsync();
        var member = deployment.NewMember();
        var printed = await deployment.EtcdctlAsync("member", "add", member.Name, $"--peer-urls={member.PeerUrl}");
        member.Flags =
        [
            .. Regex.Matches(printed.Output, "(?m)^ETCD_(\\w+)=\"(.*)\"$").Select(
                line => $"--{line.Groups[1].Value.ToLowerInvariant().Replace('_', '-')}={line.Groups[2]}"),
        ];
        member.StartAsEtcd();
        await deployment.SettledAsync();

        // Started as etcd, it keeps all history, unlike the other members.
        await DoctorCheck.ExpectFindingAsync(deployment, "^retention-differs");
        await member.StopAsync();
        member.Start();
    }

    public static async Task ReplaceDeadAsync(Deployment deployment)
    {
        await deployment.StartAsync();
        var dead = await deployment.LeaderAsync();
        dead.Destroy();
        await deployment.Workload.ProgressAsync();
        await StartAsPrintedAsync(deployment, "replace", dead.Name);
    }

    public static async Task ReplaceByLearnerAsync(Deployment deployment)
    {
        await deployment.StartAsync();
        var old = await deployment.FollowerAsync();
        var learner = await StartAsPrintedAsync(deployment, "add", "--learner");
        await deployment.KvorumAsync("member", "replace", old.Name, learner.Name, $"--peer-url={learner.PeerUrl}");
        Assert.Equal(1, await old.Process.WaitForExitAsync(Wait.Usual));
    }

    public static async Task RemoveLeaderAsync(Deployment deployment)
    {
        await deployment.StartAsync();
        var leader = await deployment.LeaderAsync();
        await deployment.KvorumAsync("member", "remove", leader.Name, "--dry-run");
        await deployment.KvorumAsync("member", "remove", leader.Name);
        Assert.Equal(1, await leader.Process.WaitForExitAsync(Wait.Usual));

        leader.Start();
        Assert.Equal(1, await leader.Process.WaitForExitAsync(Wait.Usual));
        Assert.Contains($"node {leader.Name} was removed from cluster", leader.Log);
        await deployment.KvorumAsync(exitCode: 1, "member", "remove", leader.Name);
    }

    public static async Task MoveAsync(Deployment deployment)
    {
        await deployment.StartAsync();
        await deployment.RestartAsync(await deployment.LeaderAsync(), member => member.Port = deployment.NextPort());
    }

    public static async Task MoveWithUpdateAsync(Deployment deployment)
    {
        await deployment.StartAsync();
        var member = await deployment.FollowerAsync();
        await member.StopAsync();
        member.Port = deployment.NextPort();
        await deployment.KvorumAsync("member", "update", member.Name, $"--peer-url={member.PeerUrl}");
        member.Start();
    }

    public static async Task MoveWithEtcdctlAsync(Deployment deployment)
    {
        await deployment.StartAsync();
        var member = await deployment.FollowerAsync();
        var id = await deployment.IdOfAsync(member);
        await member.StopAsync();
        member.Port = deployment.NextPort();
        await deployment.EtcdctlAsync("member", "update", id, $"--peer-urls={member.PeerUrl}");
        member.Start();
    }

    public static async Task MoveAllAsync(Deployment deployment)
    {
        var members = await deployment.StartAsync();
        await deployment.StopAllAsync();
        Array.ForEach(members, member => member.Port = deployment.NextPort());
        Deployment.Introduce(members);
        Array.ForEach(members, member => member.Start());
    }

    public static async Task RenameAsync(Deployment deployment)
    {
        var members = await deployment.StartAsync();
        await deployment.RestartAsync(members[1], member => member.Name = "renamed");
    }

    /// <summary>Adds a node with a <c>member</c> command and starts it with the settings that this prints.</summary>
    private static async Task<Member> StartAsPrintedAsync(Deployment deployment, params string[] command)
    {
        var member = deployment.NewMember();
        var printed = await deployment.KvorumAsync(
            ["member", .. command, member.Name, $"--peer-url={member.PeerUrl}", "--wait=false"]);
        var line = Regex.Match(printed.Errors, "kvorum serve .*").Value;

        // The line leaves the client address and the files to the operator.
        member.Flags =
        [
            .. Regex.Matches(line, @"(--[a-z-]+) ([^-\s]\S*)")
                .Where(flag => !Regex.IsMatch(flag.Groups[2].Value, "HOST|FILE"))
                .Select(flag => $"{flag.Groups[1]}={flag.Groups[2]}"),
        ];
        Assert.Contains("--initial-cluster-state=existing", member.Flags);
        Directory.CreateDirectory(Path.Combine(member.DataDir, "lost+found")); // As on a new volume.
        member.Start();
        await deployment.ServingAsync();
        return member;
    }

    /// <summary>A promotion is refused until the learner has caught up.</summary>
    private static async Task PromoteAsync(Deployment deployment, Member learner)
    {
        await deployment.ServingAsync();
        await Wait.UntilAsync($"{learner.Name} at its new URL", Wait.Usual, async () =>
            (await deployment.KvorumAsync("member", "list", "--output=simple")).Output.Contains(learner.PeerUrl));
        await deployment.KvorumAsync("member", "promote", learner.Name);
    }
}
