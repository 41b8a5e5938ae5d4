using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.Mistakes;

/// <summary>Mistakes around <c>--force-new-cluster</c>.</summary>
internal static class ForcedClusterMistakes
{
    private const string Force = "--force-new-cluster";
    private const string Replaced = "replaced";

    public static Mistake[] Rows => [.. OldMachines, .. WorkingClusters, .. MisplacedFlags];

    private static Mistake[] OldMachines =>
    [
        new("force: the old majority returns after the survivor was restarted and got a new member", async s =>
        {
            await s.ForceN1Async();
            await s.N1.RestartAsync();
            await s.RejoinAsync(s.AddMachine());
            await s.Deployment.SettledAsync();
            await s.HoldWritesAsync();
            s.TryStart(s.N2);
            s.TryStart(s.N3);
        })
        { Setup = Mistake.Certified, Refusal = Replaced },

        new("force: one old machine returns", async s =>
        {
            await s.ForceN1Async();
            s.TryStart(s.N3);
        })
        { Setup = Mistake.OnRocksDb, Refusal = Replaced },

        new("force: an old member is told to join, but keeps its disk", async s =>
        {
            await s.ForceN1Async();
            Membership.Join(s.Deployment, s.N2);
            s.Observe(s.N2);
        })
        { Refusal = Replaced, Correct = s => s.RejoinAsync(s.N2) },

        new("force: a supervisor restarts the replaced members while the survivor is down", async s =>
        {
            await s.ForceN1Async();
            await s.HoldWritesAsync();
            s.N2.Start();
            s.N3.Start();
            await Deployment.EventuallyAsync(
                () => "the old members to stop", () => Task.FromResult(s.Deployment.Running.Count == 1));
            await s.N1.StopAsync();
            s.TryStart(s.N2);
            s.TryStart(s.N3);
            await Task.WhenAll(s.All[1..].Select(member => member.Process.WaitForExitAsync(Wait.Usual)));
            s.N1.Start();
        })
        { Refusal = Replaced },
    ];

    private static Mistake[] WorkingClusters =>
    [
        WhileOthersRun("force: the other members were not lost, and still run"),

        new("force: beside the other members, with --ignore-running-cluster", async s =>
        {
            await s.N1.StopAsync();
            s.Hide(s.N1);
            s.N1.Start(Force, "--ignore-running-cluster");
            await s.WriteOnAsync(s.N1);
        })
        { Finding = Mistake.SplitCluster, Advice = Mistake.Merge, Correct = s => s.MergeAsync(s.N1) },
    ];

    private static Mistake[] MisplacedFlags =>
    [
        new("force: on two survivors", async s =>
        {
            await s.ForceN1Async();
            s.Hide(s.N2);
            s.N2.Start(Force);
            await s.WriteOnAsync(s.N2);
        })
        { Finding = Mistake.SplitCluster, Advice = Mistake.Merge, Correct = s => s.MergeAsync(s.N2) },

        new("force: the flag stays set after the cluster has grown", async s =>
        {
            await s.ForceN1Async();
            await s.RejoinAsync(s.N2);
            await s.Deployment.SettledAsync();
            s.N1.Process.Kill();
            s.N1.Start(Force);
        }),

        new("force: the flag stays set, and the volume is not mounted", async s =>
        {
            await s.ForceN1Async();
            await s.RejoinAsync(s.N2);
            await s.Deployment.SettledAsync();
            await s.N1.StopAsync();
            Directory.Move(s.N1.DataDir, s.At("unmounted"));
            s.TryStart(s.N1, Force);
        })
        {
            Refusal = "volume mounted", Finding = "^no-quorum.*n1", Advice = "Restart n1 with the same data",
            Correct = async s =>
            {
                await s.N1.WipeAsync();
                Directory.Move(s.At("unmounted"), s.N1.DataDir);
                s.N1.Start();
            },
        },

        new("force: on a copied disk at another address, while the source runs", async s =>
        {
            var copy = s.AddOutsider();
            await s.N1.ImageAsync(to: copy.DataDir);
            copy.Name = s.N1.Name;
            copy.Start(Force);
            await s.WriteOnAsync(copy);
        }),

        new("force: on the disk of a member that was removed earlier", async s =>
        {
            await s.N3.StopAsync();
            await s.RunAsync("member", "remove", s.N3.Name);
            s.Hide(s.N3);
            s.N3.Start(Force);
            await s.WriteOnAsync(s.N3);
        })
        { Finding = Mistake.SplitCluster, Advice = Mistake.Merge, Correct = s => s.MergeAsync(s.N3) },
    ];

    private static Mistake WhileOthersRun(string name) => new(name, async s =>
    {
        await s.N1.StopAsync();
        await s.Deployment.ServingAsync();
        s.TryStart(s.N1, Force);
    })
    {
        Refusal = "still has a leader.*without --force",
        Finding = "^node-down: n1",
        Advice = Mistake.ReadLog,
        Correct = s => s.N1.RestartAsync(),
    };
}
