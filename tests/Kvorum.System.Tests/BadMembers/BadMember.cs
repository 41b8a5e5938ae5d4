using System.Security.Cryptography;
using Kvorum.SystemTests.Mistakes;
using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.BadMembers;

/// <summary>A state of one member beside two healthy ones.</summary>
/// <param name="Make">Puts the member into the state, and returns once that has begun.</param>
internal sealed record BadMember(string Name, Func<Trio, Task> Make)
{
    public static BadMember[] All => [.. Down, .. Behind, .. OfAnotherHistory];

    /// <summary>Starts the three members. By default they form a cluster together.</summary>
    public Func<Trio, Task> Form { get; init; } = trio => trio.FormAsync();

    /// <summary>Waits until today's version has noticed the state.</summary>
    public Func<Trio, Task> Settle { get; init; } = _ => Task.CompletedTask;

    /// <summary>Removes the cause of the state; null if only a new cluster is healthy again.</summary>
    public Func<Trio, Task>? End { get; init; }

    public string[] Flags { get; init; } = [];

    /// <summary>Whether the applications know only a TCP balancer in front of the members.</summary>
    public bool IsBehindBalancer { get; init; }

    /// <summary>Whether the state lasts only seconds, so that it is made again for each operation.</summary>
    public bool IsBrief { get; init; }

    /// <summary>Whether the member's client port gives no response.</summary>
    public bool IsDown { get; init; }

    /// <summary>The exception: no server can keep etcd's Go client from failing on this member.</summary>
    public bool FailsGoClients { get; init; }

    /// <summary>The exception: <c>etcdctl watch</c> requires a leader, and is told that this member has none.</summary>
    public bool FailsGoWatches { get; init; }

    private static BadMember[] Down =>
    [
        new("killed", t => Task.Run(t.Bad.Process.Kill)) { IsDown = true, End = t => t.StartBadAsync() },

        // The exception: a Go client that was connected before keeps asking it. A new one never finishes connecting.
        new("frozen", t => Task.Run(() => t.Bad.Process.Signal(KvorumProcess.SigStop)))
        { IsDown = true, End = t => Task.Run(() => t.Bad.Process.Signal(KvorumProcess.SigCont)) },

        new("removed", t => t.Deployment.KvorumAsync("member", "remove", t.Bad.Name))
        { IsDown = true, Settle = t => t.Bad.Process.WaitForExitAsync(Wait.Usual) },
    ];

    private static BadMember[] Behind =>
    [
        new("cut off", t => t.Deployment.KvorumAsync("lab", "isolate", t.Bad.Name))
        {
            Flags = ["--lab"],
            FailsGoClients = true,
            Settle = t => Deployment.EventuallyAsync(
                () => "the loss of the leader",
                async () => (await t.MetricsAsync()).Contains("\netcd_server_has_leader 0")),
            End = t => t.HealAsync(),
        },

        WithoutPeers,
        WithoutPeers with { Name = "restarted without its peers, behind a balancer", IsBehindBalancer = true },
        WithoutPeers with
        {
            Name = "just started without its peers",
            IsBrief = true,
            FailsGoWatches = true,
            Settle = _ => Task.CompletedTask,
        },
        WithoutEntries,
        WithoutEntries with { Name = "restarted and unable to catch up, behind a balancer", IsBehindBalancer = true },

        new("out of disk space", t => t.Deployment.KvorumAsync("lab", "full-disk", t.Bad.Name))
        { Flags = ["--lab"], Settle = t => t.RefusesAsync("disk is full"), End = t => t.HealAsync() },

        new("installing a snapshot", async t =>
        {
            await t.Bad.StopAsync();
            await t.OutrunAsync();
            await t.StartBadAsync();
        })
        {
            Flags = ["--snapshot-log-bytes=4MiB", "--trailing-entries=1", "--snapshot-bytes-per-second=64KiB"],
            Settle = t => t.RefusesAsync("far behind"),
        },
    ];

    private static BadMember WithoutPeers => new("restarted without its peers", async t =>
    {
        await t.Deployment.KvorumAsync("lab", "isolate", t.Bad.Name);
        await t.Bad.StopAsync();
        await t.StartBadAsync();
    })
    {
        Flags = ["--lab"],
        Settle = async t =>
        {
            await t.RefusesAsync("no leader since it started");

            // It could be the only survivor, so it must still serve a login and a local read.
            string[] alone = [$"--endpoints={t.Bad.ClientUrl}", "--dial-timeout=25s", "--command-timeout=25s"];
            var read = await Deployment.RunAsync(
                Tool.OfEtcd35("etcdctl"),
                ["get", Trio.HistoryKey, "--consistency=s", .. alone, .. t.Deployment.Credentials.CommandFlags()]);
            Assert.Contains(Trio.History, read.Output);
        },
        End = t => t.HealAsync(),
    };

    /// <summary>Its link drops full-sized packets. So it hears the leader, but gets no missed entry.</summary>
    private static BadMember WithoutEntries => new("restarted and unable to catch up", async t =>
    {
        await t.Bad.StopAsync();
        await t.Healthy.PutAsync("app/missed", RandomNumberGenerator.GetBytes(3000));
        t.PeerLink!.BlockBytesMax = 1400; // Form has made the link.
        await t.StartBadAsync();
    })
    {
        Form = t => t.FormWithPeerLinkAsync(),
        Settle = t => t.RefusesAsync("only its heartbeats|far behind"),
        End = t => Task.Run(() =>
        {
            t.PeerLink!.BlockBytesMax = null;
            t.PeerLink.Reset();
        }),
    };

    private static BadMember[] OfAnotherHistory =>
    [
        new("restore-waits", async t =>
        {
            var backup = t.Deployment.At("backup.db");
            await t.Healthy.PutAsync(Trio.HistoryKey, "restored");
            await t.Deployment.KvorumAsync("snapshot", "save", backup);
            await t.Healthy.PutAsync(Trio.HistoryKey, Trio.History);
            await t.Bad.WipeAsync();
            await Deployment.RunAsync(t.Bad.Release?.Program ?? KvorumProcess.Binary, t.Bad.RestoreCommand(backup));
            await t.StartBadAsync();
        })
        { Settle = t => t.ReportsAsync("restore-waits") },

        new("foreign-directory", async t =>
        {
            await t.Bad.RollBackAsync();
            await t.StartBadAsync();
        })
        {
            Settle = t => t.ReportsAsync("foreign-directory"),
            Form = async t =>
            {
                await t.FormAsync();
                await t.Healthy.PutAsync(Trio.HistoryKey, "earlier");
                await t.Bad.ImageAsync();
                await t.Bad.ListensAsync();
                await Task.WhenAll(t.All.Select(member => member.WipeAsync()));
                await t.FormAsync();
            },
        },

        new("must-join", async t =>
        {
            await t.Bad.WipeAsync();
            await t.StartBadAsync();
        })
        {
            Settle = t => t.ReportsAsync("must-join"),
            Form = async t =>
            {
                Deployment.Introduce(t.Bad);
                t.Bad.Start();
                for (var joined = 1; joined < t.All.Length; joined++)
                {
                    t.All[joined].Start($"--join={t.Bad.ClientUrl}");
                    await t.HasVotersAsync(joined + 1);
                }
            },
        },
    ];
}
