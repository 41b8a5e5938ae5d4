using Kvorum.SystemTests.Archive;
using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.Mistakes;

/// <summary>Mistakes with undo, migrations, upgrades, quotas and settings files.</summary>
internal static class CommandMistakes
{
    public static Mistake[] Rows => [.. Undos, .. Others, .. Rollbacks];

    private static Mistake[] Undos =>
    [
        new("undo: twice", async s =>
        {
            var before = await DeleteCollectionsAsync(s);
            await UndoAsync(s, OrderedItems.Prefix, $"{before}");
            await UndoAsync(s, OrderedItems.Prefix, $"{before}");
        }),

        new("undo: too far, and then the undo is undone", async s =>
        {
            var before = await DeleteCollectionsAsync(s);
            await UndoAsync(s, OrderedItems.Prefix, $"{before / 2}");
            await UndoAsync(s, OrderedItems.Prefix, $"{before}");
        }),

        new("undo: of all keys instead of one prefix", async s =>
            await UndoAsync(s, "", $"{await DeleteCollectionsAsync(s)}")),

        new("undo: a quota interrupts it, and it is repeated", async s =>
        {
            var before = await DeleteCollectionsAsync(s);
            await s.RunAsync("quota", "set", "prefix", OrderedItems.Prefix, "--keys=3");
            await s.TryAsync(Undoing.Command(s.Deployment, OrderedItems.Prefix, $"{before}"));
            await s.RunAsync("quota", "remove", "prefix", OrderedItems.Prefix);
            await UndoAsync(s, OrderedItems.Prefix, $"{before}");
        })
        { Refusal = "quota" },

        new("undo: to a revision from before a restore", async s =>
        {
            await s.SaveAndStopAsync();
            await s.RestoreAsync(s.All);
            await s.Deployment.ServingAsync();
            await s.TryAsync(Undoing.Command(s.Deployment, OrderedItems.Prefix, "5"));
        })
        { Refusal = "compacted" },

        new("undo: the time is the output of date", async s =>
        {
            await s.Workload.ProgressAsync();
            var undo = s.Deployment.AsRoot("undo", "--prefix=unused/", "--dry-run");
            const string Script = """sleep 1; export TZ=Europe/Berlin; exec "$0" "$@" --to "$(LC_ALL=C date)" """;
            await Deployment.RunAsync("bash", ["-c", Script, KvorumProcess.Binary, .. undo]);
        }),
    ];

    private static Mistake[] Others =>
    [
        new("migrate: the cut-over comes while clients still write", async s =>
        {
            s.AddOutsider().Start();

            // The application may stall for the quiet time, so a write also precedes each request of the command.
            using var writer = s.Deployment.Credentials.Connect(Credentials.Root, [s.N1.ClientUrl]);
            using var busy = new CuttingProxy(s.N1.Port) { BeforeForwarding = _ => writer.PutAsync("busy", "yes") };
            await s.TryAsync(
                "migrate", "cut-over", $"--from=http://127.0.0.1:{busy.Port}", $"--endpoints={s.Extra.ClientUrl}",
                "--quiet-time=2s");
        })
        { Setup = Mistake.Open, Refusal = "not quiet" },

        new("migrate: source and target are swapped", async s =>
        {
            s.AddOutsider().Start();
            await s.WriteOnAsync(s.Extra);
            await s.TryAsync("migrate", $"--from={s.Extra.ClientUrl}");
        })
        { Refusal = "target must be a new cluster" },

        new("quota: on a pattern", s => s.TryAsync("quota", "set", "prefix", "app/*", "--keys=1"))
        { Warning = "not a wildcard" },

        new("config: a bad value under another node of the cluster's file", async s =>
        {
            await File.WriteAllTextAsync(s.At("cluster.yaml"), """
                nodes:
                  n1: {listen-peer-urls: "http://127.0.0.1:1"}
                  n2: {listen-peer-urls: "http://127.0.0.1:2", quota-backend-bytes: plenty}
                """);
            await s.TryOfflineAsync("config", $"--config-file={s.At("cluster.yaml")}", "--name=n1");
        })
        { Refusal = "--quota-backend-bytes.*node n2" },
    ];

    /// <summary>Empty if the last release supports the latest cluster version.</summary>
    private static Mistake[] Rollbacks => !HasNewClusterVersion ? [] :
    [
        new("upgrade: one member is rolled back after it was finalized", async s =>
        {
            await s.N3.StopAsync();
            s.N3.Release = (ReleasedBuild.Last, await ReleasedBuild.ProgramAsync());
            s.TryStart(s.N3);
        })
        {
            Refusal = "needs cluster version",
            Finding = "^node-down: n3", Advice = "do what its log says",
            Correct = s => s.N3.RestartAsync(member => member.Release = null),
        },
    ];

    private static bool HasNewClusterVersion =>
        ReleasedBuild.ClusterVersionOf(ReleasedBuild.Last) < Kv.ClusterVersion.Latest;

    /// <returns>The last revision before the accident.</returns>
    private static async Task<long> DeleteCollectionsAsync(Scene s)
    {
        await s.Workload.FillCollectionsAsync();
        await s.HoldWritesAsync();
        return await Undoing.DeleteCollectionsAsync(s.Deployment);
    }

    private static Task<KvorumProcess> UndoAsync(Scene s, string prefix, string to) =>
        s.RunAsync(Undoing.Command(s.Deployment, prefix, to));
}
