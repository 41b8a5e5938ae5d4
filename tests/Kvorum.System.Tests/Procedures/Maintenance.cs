using System.Net.Security;
using System.Net.Sockets;
using System.Text.Json.Nodes;

namespace Kvorum.SystemTests.Procedures;

/// <summary>Planned work on a healthy cluster: restarts, upgrades, engines and certificates.</summary>
internal static class Maintenance
{
    public static async Task RestartAllAsync(Deployment deployment)
    {
        var members = await deployment.StartAsync();
        Array.ForEach(members, member => member.Process.Kill());
        Array.ForEach(members, member => member.Start());
    }

    public static async Task UpgradeAsync(Deployment deployment)
    {
        var released = (ReleasedBuild.Last, await ReleasedBuild.ProgramAsync());
        await deployment.StartAsync(member => member.Release = released);
        await ReplaceProgramAsync(deployment, release: null);
        await deployment.KvorumAsync("upgrade", "finalize");
        var status = await deployment.JsonAsync("upgrade", "status");
        Assert.Equal(Kv.ClusterVersion.Latest, (int?)status["cluster_version"]);
    }

    public static async Task RollBackAsync(Deployment deployment)
    {
        var released = (ReleasedBuild.Last, await ReleasedBuild.ProgramAsync());
        await deployment.StartAsync(member => member.Release = released);
        await ReplaceProgramAsync(deployment, release: null);
        var version = ReleasedBuild.ClusterVersionOf(ReleasedBuild.Last);
        var oldest = ReleasedBuild.All.First(one => ReleasedBuild.ClusterVersionOf(one) == version);
        Assert.Equal(
            version < Kv.ClusterVersion.Latest ? oldest : null,
            (string?)(await deployment.JsonAsync("upgrade", "status"))["rollback_release"]);
        await ReplaceProgramAsync(deployment, released);
    }

    public static async Task PlaceLeaderAsync(Deployment deployment)
    {
        var members = await deployment.StartAsync();
        var (main, standby, tieBreaker) = (members[0], members[1], members[2]);
        await deployment.RestartAsync(tieBreaker, member => member.Flags = [.. member.Flags, "--leader-priority=0"]);
        await deployment.RestartAsync(main, member => member.Flags = [.. member.Flags, "--leader-priority=2"]);
        await LeadsAsync(main);
        var priorities = $"Leader priorities: {main.Name} 2, {standby.Name} 1, {tieBreaker.Name} 0.";
        Assert.Contains(priorities, (await deployment.KvorumAsync("status", "--output=table")).Output);
        Assert.Contains(priorities, (await deployment.KvorumAsync("member", "list", "--output=table")).Output);

        var move = await deployment.KvorumAsync("leader", "move", tieBreaker.Name);
        Assert.Contains($"{main.Name} has a higher leader priority", move.Errors);
        await LeadsAsync(main);
        await main.StopAsync();
        await LeadsAsync(standby);
        main.Start();

        // During the transfer that this waits for, the command may find no leader, and then exits with 4.
        Task LeadsAsync(Member member) => Deployment.EventuallyAsync(() => $"{member.Name} to lead", async () =>
        {
            using var show = await KvorumProcess.RunAsync(deployment.AsRoot("leader", "show", "--output=json"));
            var leader = (string?)JsonNode.Parse(show.Output)?["leader"];
            Assert.Equal(leader is null ? 4 : 0, show.ExitCode);
            return leader == member.Name;
        });
    }

    /// <summary>One node goes there and back, and finds its engine itself. Another leaves the engines mixed.</summary>
    public static async Task ConvertAsync(Deployment deployment)
    {
        string[] shortLog = ["--snapshot-log-bytes=64KiB", "--trailing-entries=50", "--engine-buffer-bytes=64KiB"];
        var members = await deployment.StartAsync(member => member.Flags = shortLog);
        await deployment.KvorumAsync("put", "ballast", new string('x', 100_000)); // It causes a snapshot.
        foreach (var member in (Member[])[members[0], members[0], members[1]])
        {
            var engine = Directory.Exists(Path.Combine(member.DataDir, "engine")) ? "memory" : "rocksdb";
            Assert.Equal(0, await member.StopAsync());
            await Deployment.RunAsync(
                KvorumProcess.Binary, ["engine", "convert", $"--data-dir={member.DataDir}", $"--to={engine}"]);
            Assert.Equal(engine == "rocksdb", Directory.Exists(Path.Combine(member.DataDir, "engine")));
            member.Engine = member == members[0] ? null : engine;
            member.Start();
            await deployment.SettledAsync();
        }
    }

    /// <summary>Trusts a new CA, installs its certificates and drops the old CA. Restarts force handshakes.</summary>
    public static async Task RotateAsync(Deployment deployment)
    {
        var members = await deployment.StartAsync();
        foreach (var (step, member) in deployment.Credentials.Rotation().Zip(members))
        {
            step();
            await deployment.RestartAsync(member);
        }

        // The first node has run since before the new certificates.
        using var socket = new TcpClient("127.0.0.1", members[0].Port);
        await using var stream = new SslStream(socket.GetStream());
        var options = deployment.Credentials.AnonymousTls();
        options.TargetHost = "localhost";
        await stream.AuthenticateAsClientAsync(options);
        Assert.Equal("CN=Next servers", stream.RemoteCertificate?.Issuer);
    }

    /// <summary>A revoked certificate loses its open connection, and the application notices nothing.</summary>
    public static async Task RevokeAsync(Deployment deployment)
    {
        var list = deployment.Credentials.Revoke();
        var members = await deployment.StartAsync(member => member.Flags = [$"--client-crl-file={list}"]);
        using var http = new HttpClient(
            new SocketsHttpHandler { SslOptions = deployment.Credentials.LeaverTls(), UseProxy = false });
        Uri[] urls = [.. members.Select(member => new Uri($"{member.ClientUrl}/livez"))];
        await Task.WhenAll(urls.Select(http.GetStringAsync));
        deployment.Credentials.Revoke(Credentials.Leaver);
        await Task.WhenAll(urls.Select(url => Wait.UntilAsync($"{url} to refuse", Wait.Usual, async () =>
            await Record.ExceptionAsync(() => http.GetStringAsync(url)) is HttpRequestException { StatusCode: null })));
    }

    public static async Task ChangeJwtKeyAsync(Deployment deployment)
    {
        var members = await deployment.StartAsync();
        deployment.Credentials.ChangeJwtKey();
        foreach (var member in members)
        {
            await deployment.RestartAsync(member);
        }
    }

    public static Task EnableAuthAsync(Deployment deployment)
    {
        deployment.EnablesAuthUnderLoad = true;
        return deployment.StartAsync();
    }

    /// <summary>etcd's runbook: update the member's URL, restart it with certificates, check the health.</summary>
    public static async Task SecurePeersAsync(Deployment deployment)
    {
        foreach (var member in await deployment.StartAsync(member => member.HasPeerTls = false))
        {
            member.HasPeerTls = true;
            await (member == deployment.Running[0]
                ? deployment.EtcdctlAsync(
                    "member", "update", await deployment.IdOfAsync(member), $"--peer-urls={member.PeerUrl}")
                : deployment.KvorumAsync("member", "update", member.Name, $"--peer-url={member.PeerUrl}"));
            await deployment.RestartAsync(member);
        }
    }

    /// <summary>The followers first, then the former leader.</summary>
    private static async Task ReplaceProgramAsync(Deployment deployment, (string, string)? release)
    {
        var leader = await deployment.LeaderAsync();
        foreach (var follower in deployment.Running.Where(member => member != leader))
        {
            await deployment.RestartAsync(follower, member => member.Release = release);
        }

        await deployment.KvorumAsync("leader", "move");
        await deployment.RestartAsync(leader, member => member.Release = release);
    }
}
