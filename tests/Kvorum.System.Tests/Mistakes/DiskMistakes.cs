using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.Mistakes;

/// <summary>Mistakes with data directories: wiped, copied, rolled back, swapped or partly deleted.</summary>
internal static class DiskMistakes
{
    private const string N3IsDown = "^node-down: n3";

    public static Mistake[] Rows => [.. Images, .. Copies, .. InUse, .. Deletions];

    private static Mistake[] Images =>
    [
        new("disk: one member is rolled back to an image", async s =>
        {
            await s.N3.ImageAsync();
            await s.Deployment.SettledAsync();
            await s.N3.RollBackAsync();
            s.N3.Start();
        })
        { Setup = Mistake.OnRocksDb },

        new("disk: two members are rolled back while the third is down", async s =>
        {
            foreach (var member in s.All[1..])
            {
                await member.ImageAsync();
                await s.Deployment.SettledAsync();
            }

            await s.HoldWritesAsync();
            await s.N1.StopAsync();
            await Task.WhenAll(s.All[1..].Select(member => member.RollBackAsync()));
            s.Workload.AllowLossSince(s.Workload.Position + 1);
            Array.ForEach(s.All[1..], s.Hide);
            s.All[1..].Start();
            await s.WriteOnAsync(s.N2);
            s.TryStart(s.N1);
        })
        {
            Refusal = "(?i)rolled back|older cop", Finding = "^node-down: n1", Advice = Mistake.ReadLog,
            Correct = async s =>
            {
                await s.All.StopAsync();
                s.N1.Start("--force-new-cluster");
            },
        },
    ];

    private static Mistake[] Copies =>
    [
        new("disk: a second machine runs a clone of a member's", async s =>
        {
            var clone = s.AddOutsider();
            await s.N3.ImageAsync(to: clone.DataDir);
            await s.Deployment.SettledAsync();
            clone.Name = s.N3.Name;
            s.TryStart(clone);
        })
        { Refusal = "n3.*already running" },

        new("disk: a clone of a member's boots before the original", async s =>
        {
            var clone = s.AddMachine();
            await s.N3.StopAsync();
            Machines.Copy(s.N3.DataDir, clone.DataDir);
            clone.Name = s.N3.Name;
            clone.Start();
            await s.Deployment.SettledAsync();
            s.TryStart(s.N3);
        })
        { Refusal = "n3.*already running" },

        new("disk: a clone of a member's joins under a new name", async s =>
        {
            var clone = s.AddOutsider();
            await s.N3.ImageAsync(to: clone.DataDir);
            await s.Deployment.SettledAsync();
            Membership.Join(s.Deployment, clone);
            s.Observe(clone);
        })
        { Refusal = "n3.*already running" },

        new("disk: a lost one is replaced by a copy of another member's", async s =>
        {
            await s.N3.WipeAsync();
            await s.N2.ImageAsync(to: s.N3.DataDir);
            s.TryStart(s.N3);
        })
        {
            // The first refusal needs a response of n2 within a second.
            Refusal = "n2.*already running|found that of node n2",
            Finding = N3IsDown, Advice = "start it with an empty directory",
            Correct = s => s.N3.StartEmptyAsync(),
        },

        new("disk: a node starts before its volume is mounted, and then again with it", async s =>
        {
            await s.N3.ImageAsync();
            await s.N3.StartEmptyAsync();
            await s.Deployment.SettledAsync();
            await s.N3.RollBackAsync();
            s.N3.Start();
        }),
    ];

    private static Mistake[] InUse =>
    [
        new("disk: a second process starts on a running node's directory", s =>
        {
            var second = s.AddOutsider();
            second.Set($"--name={s.N3.Name}", $"--data-dir={s.N3.DataDir}");
            s.TryStart(second, "--force-new-cluster");
            return Task.CompletedTask;
        })
        { Refusal = "in use" },

        new("disk: the engine is converted while the node runs", s =>
            s.TryOfflineAsync("engine", "convert", $"--data-dir={s.N3.DataDir}", "--to=rocksdb"))
        { Refusal = "in use" },

        new("disk: a directory is salvaged while its node runs", s =>
            s.TryOfflineAsync("snapshot", "salvage", s.At("salvaged.db"), $"--data-dir={s.N3.DataDir}"))
        { Refusal = "in use" },
    ];

    private static Mistake[] Deletions =>
    [
        new("disk: two members are wiped without waiting for the first", async s =>
        {
            await s.HoldWritesAsync();
            await s.All[1..].StopAsync();
            await s.N2.StartEmptyAsync();
            await s.N3.StartEmptyAsync();
        })
        {
            Finding = "^no-quorum(?!.*waiting for).*cannot vote",
            Advice = "Waiting does not help.*start n1 once with --force-new-cluster.*--join",
            Correct = s => s.RebuildFromN1Async(),
        },

        new("disk: a wiped member starts without --initial-cluster", async s =>
        {
            await s.N3.WipeAsync();
            s.N3.Omitted = ["--initial-cluster"];
            s.Hide(s.N3);
            s.N3.Start();
            await s.N3.ListensAsync();
            await Wait.UntilAsync("the pause", Wait.Usual, () => s.N3.Log.Contains("must-join"));
        })
        {
            Setup = Mistake.Open, Finding = Mistake.TwoClusters, Advice = Mistake.Return,
            Correct = s => s.ReturnAsync(s.N3),
        },

        new("disk: a wiped member starts with another cluster's token", async s =>
        {
            await s.N3.WipeAsync();
            s.N3.Start("--initial-cluster-token=staging");
        })
        { Finding = Mistake.TwoClusters, Advice = Mistake.Return, Correct = s => s.ReturnAsync(s.N3) },

        new("disk: the log files are deleted to free space", async s =>
        {
            await s.N3.StopAsync();
            Array.ForEach(Directory.GetFiles(Path.Combine(s.N3.DataDir, "wal")), File.Delete);
            s.N3.Start();
        }),

        new("disk: the engine's directory is deleted to free space", s =>
            s.N3.RestartAsync(member => Directory.Delete(Path.Combine(member.DataDir, "engine"), recursive: true)))
        { Setup = Mistake.OnRocksDb },
    ];
}
