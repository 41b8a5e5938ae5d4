using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.Mistakes;

/// <summary>Mistakes in taking a backup and in restoring one.</summary>
internal static class RestoreMistakes
{
    private const string N3IsDown = "^node-down: n3";
    private const string RestoreAgain = "restore the same backup";
    private const string StillRuns = "still has a leader.*--initial-cluster-state existing";

    public static Mistake[] Rows => [.. LostMembers, .. UnequalNodes, .. FormerClusters, .. Files];

    private static Mistake[] LostMembers =>
    [
        new("restore: into one lost member of a running cluster", async s =>
        {
            await s.SaveAsync();
            await s.N3.RestoreAsync(s.Backup.File);
            s.N3.Start();
            await Wait.UntilAsync("the node's report", Wait.Usual, () => s.N3.Log.Contains("Problem restore-waits"));
        })
        { Finding = Mistake.TwoClusters, Advice = Mistake.Return, Correct = s => s.ReturnAsync(s.N3) },

        new("restore: into one lost member of a running cluster, without --initial-cluster", async s =>
        {
            await s.SaveAsync();
            s.N3.Omitted = ["--initial-cluster"];
            await s.N3.RestoreAsync(s.Backup.File);
            s.N3.Omitted = [];
            s.TryStart(s.N3);
        })
        { Refusal = StillRuns, Finding = N3IsDown, Advice = Mistake.ReadLog, Correct = s => s.ReturnAsync(s.N3) },
    ];

    private static Mistake[] UnequalNodes =>
    [
        new("restore: one node is skipped", async s =>
        {
            await s.SaveAndStopAsync();
            await s.RestoreAsync(s.N1, s.N2);
            s.N3.Start();
        })
        { Finding = Mistake.TwoClusters, Advice = RestoreAgain, Correct = s => s.RestoreAsync(s.N3) },

        new("restore: one node gets an older backup", async s =>
        {
            var older = await s.SaveAsync("older.db");
            await s.Workload.ProgressAsync();
            await s.SaveAndStopAsync();
            await s.N3.RestoreAsync(older.File);
            await s.RestoreAsync(s.N1, s.N2);
            s.N3.Start();
        })
        { Finding = Mistake.TwoClusters, Advice = RestoreAgain, Correct = s => s.RestoreAsync(s.N3) },

        new("restore: a supervisor starts one node on its emptied disk first", async s =>
        {
            await s.SaveAndStopAsync();
            await s.N3.StartEmptyAsync();
            await s.N3.ListensAsync();
            await s.TryOfflineAsync(s.N3.RestoreCommand(s.Backup.File));
            await s.RestoreAsync(s.N1, s.N2);
        })
        {
            Refusal = "the data of a node", Finding = Mistake.TwoClusters, Advice = RestoreAgain,
            Correct = s => s.RestoreAsync(s.N3),
        },

        new("restore: without --initial-cluster on every node", async s =>
        {
            await s.SaveAndStopAsync();
            foreach (var member in s.All)
            {
                member.Omitted = ["--initial-cluster"];
                await member.RestoreAsync(s.Backup.File);
                member.Omitted = [];
                s.Hide(member);
                s.TryStart(member);
            }
        })
        {
            Warning = "Ignoring the changed initial cluster", Finding = Mistake.SplitCluster, Advice = Mistake.Merge,
            Correct = async s =>
            {
                await s.N1.RestartAsync(member => member.ClientPort = null);
                await s.MergeAsync(s.N2, s.N3);
            },
        },
    ];

    private static Mistake[] FormerClusters =>
    [
        new("restore: onto one machine, and the two others return", async s =>
        {
            await s.HoldWritesAsync();
            await s.SaveAsync();
            await s.All.StopAsync();
            s.Workload.AllowLossSince(s.Backup.Position);
            Deployment.Introduce(s.N1);
            await s.RestoreAsync(s.N1);
            await s.Deployment.ServingAsync();
            s.TryStart(s.N2);
            s.TryStart(s.N3);
        })
        { Refusal = "replaced" },

        new("restore: afterwards, a node gets its former disk back", async s =>
        {
            await s.SaveAndStopAsync();
            Machines.Copy(s.N3.DataDir, s.At("former"));
            await s.RestoreAsync(s.All);
            await s.Deployment.SettledAsync();
            await s.N3.StopAsync();
            Directory.Move(s.N3.DataDir, s.At("restored"));
            Directory.Move(s.At("former"), s.N3.DataDir);
            s.TryStart(s.N3);
        })
        {
            Refusal = "replaced", Finding = N3IsDown, Advice = Mistake.Restart,
            Correct = async s =>
            {
                await s.N3.WipeAsync();
                Directory.Move(s.At("restored"), s.N3.DataDir);
                s.N3.Start();
            },
        },

        new("restore: the same backup twice", async s =>
        {
            await s.SaveAndStopAsync();
            await s.RestoreAsync(s.All);
            await s.Deployment.SettledAsync();
            await s.Workload.ProgressAsync();
            await s.All.StopAsync();
            s.Workload.AllowLossSince(s.Backup.Position);
            await s.RestoreAsync(s.All);
        }),

        new("restore: a copy with the same names runs beside its source", async s =>
        {
            var copy = s.AddOutsider();
            copy.Name = s.N1.Name;
            await copy.RestoreAsync((await s.SaveAsync()).File);
            copy.Start();
            await s.WriteOnAsync(copy);
        }),
    ];

    private static Mistake[] Files =>
    [
        new("restore: from a file whose download was interrupted", async s =>
        {
            var bytes = await File.ReadAllBytesAsync((await s.SaveAsync()).File);
            await File.WriteAllBytesAsync(s.Backup.File, bytes[..^32]); // Only the hash is missing.
            await s.TryOfflineAsync(s.AddOutsider().RestoreCommand(s.Backup.File));
        })
        { Refusal = "hash" },

        new("restore: from a backup that is older than authentication", async s =>
            await s.TryOfflineAsync(s.AddOutsider().RestoreCommand((await s.SaveAsync()).File)))
        { Setup = Mistake.Open, Warning = "(?i)authentication is off" },

        new("backup: over the only good one, from a node that is down", async s =>
        {
            await s.SaveAsync();
            await s.N3.StopAsync();
            await s.TryAsync("snapshot", "save", s.Backup.File, $"--endpoints={s.N3.ClientUrl}", "--timeout=1s");
            await s.N3.RestartAsync();
            await Deployment.RunAsync(KvorumProcess.Binary, ["snapshot", "inspect", s.Backup.File]);
        })
        { Refusal = "(?i)refused" },

        new("loss of quorum: the survivor is restarted before the backup", s => SaveRestartedSurvivorAsync(s))
        { Setup = Mistake.Open },

        new("loss of quorum: the survivor on RocksDB is killed before the backup", s =>
            SaveRestartedSurvivorAsync(s, isKilled: true))
        { Setup = Mistake.Open with { Engine = "rocksdb" } },
    ];

    private static async Task SaveRestartedSurvivorAsync(Scene s, bool isKilled = false)
    {
        await s.HoldWritesAsync();
        s.N2.Destroy();
        s.N3.Destroy();
        if (isKilled)
        {
            // A node that is killed in the same moment as its peers cannot know what it had applied.
            await Survivor.WaitUntilSavedAsync(new Uri(s.N1.ClientUrl), s.N1.DataDir);
            s.N1.Process.Kill();
        }

        await s.N1.RestartAsync();
        await s.N1.ListensAsync();
        await s.SaveAsync(isLocal: true);
        await s.N1.StopAsync();
        s.Workload.AllowLossSince(s.Workload.Position + 1);
        await s.RestoreAsync(s.All);
    }
}
