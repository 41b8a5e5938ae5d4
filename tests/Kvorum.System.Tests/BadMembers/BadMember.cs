using Kvorum.SystemTests.Mistakes;
using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.BadMembers;

/// <summary>A state of one member beside two healthy ones.</summary>
/// <param name="Make">Puts the member into the state, and returns once that has settled.</param>
internal sealed record BadMember(string Name, Func<Trio, Task> Make)
{
    public static BadMember[] All => [.. Down, .. Behind, .. OfAnotherHistory];

    /// <summary>Starts the three members. By default they form a cluster together.</summary>
    public Func<Trio, Task> Form { get; init; } = trio => trio.FormAsync();

    public string[] Flags { get; init; } = [];

    /// <summary>Whether the member's client port gives no response.</summary>
    public bool IsDown { get; init; }

    /// <summary>The exception: no server can keep etcd's Go client from failing on this member.</summary>
    public bool FailsGoClients { get; init; }

    private static BadMember[] Down =>
    [
        new("killed", t => Task.Run(t.Bad.Process.Kill)) { IsDown = true },

        // The exception: a Go client that was connected before keeps asking it. A new one never finishes connecting.
        new("frozen", t => Task.Run(() => t.Bad.Process.Signal(KvorumProcess.SigStop))) { IsDown = true },

        new("removed", async t =>
        {
            await t.Deployment.KvorumAsync("member", "remove", t.Bad.Name);
            await t.Bad.Process.WaitForExitAsync(Wait.Usual);
        })
        { IsDown = true },
    ];

    private static BadMember[] Behind =>
    [
        new("cut off", async t =>
        {
            await t.Deployment.KvorumAsync("lab", "isolate", t.Bad.Name);
            await Deployment.EventuallyAsync(
                () => "the loss of the leader",
                async () => (await t.MetricsAsync()).Contains("\netcd_server_has_leader 0"));
        })
        { Flags = ["--lab"], FailsGoClients = true },

        new("restarted without its peers", async t =>
        {
            await t.Deployment.KvorumAsync("lab", "isolate", t.Bad.Name);
            await t.Bad.RestartAsync();
            await t.RefusesAsync("no leader since it started");

            // It could be the only survivor, so it must still serve a login and a local read.
            string[] alone = [$"--endpoints={t.Bad.ClientUrl}", "--dial-timeout=25s", "--command-timeout=25s"];
            var read = await Deployment.RunAsync(
                Tool.OfEtcd35("etcdctl"),
                ["get", Trio.HistoryKey, "--consistency=s", .. alone, .. t.Deployment.Credentials.CommandFlags()]);
            Assert.Contains(Trio.History, read.Output);
        })
        { Flags = ["--lab"] },

        new("out of disk space", async t =>
        {
            await t.Deployment.KvorumAsync("lab", "full-disk", t.Bad.Name);
            await t.RefusesAsync("disk is full");
        })
        { Flags = ["--lab"] },

        new("installing a snapshot", async t =>
        {
            await t.Bad.StopAsync();
            await t.OutrunAsync();
            t.Bad.Start();
            await t.RefusesAsync("far behind");
        })
        { Flags = ["--snapshot-log-bytes=4MiB", "--trailing-entries=1", "--snapshot-bytes-per-second=64KiB"] },
    ];

    private static BadMember[] OfAnotherHistory =>
    [
        new("restore-waits", async t =>
        {
            var backup = t.Deployment.At("backup.db");
            await t.Healthy.PutAsync(Trio.HistoryKey, "restored");
            await t.Deployment.KvorumAsync("snapshot", "save", backup);
            await t.Healthy.PutAsync(Trio.HistoryKey, Trio.History);
            await t.Bad.RestoreAsync(backup);
            await t.StartAndReportAsync("restore-waits");
        }),

        new("foreign-directory", async t =>
        {
            await t.Bad.RollBackAsync();
            await t.StartAndReportAsync("foreign-directory");
        })
        {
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
            await t.StartAndReportAsync("must-join");
        })
        {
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
