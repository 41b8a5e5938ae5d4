using System.Diagnostics;
using Kvorum.Client;
using Kvorum.SystemTests.BadMembers;

namespace Kvorum.SystemTests.Comparison;

/// <summary>The rows of <see cref="BadMember"/>, and the states in which a release is the only expectation.</summary>
internal static class ClusterStates
{
    private static readonly TimeSpan ReplayTime = TimeSpan.FromSeconds(4);

    public static BadMember Healthy { get; } =
        new("healthy", _ => Task.CompletedTask) { End = _ => Task.CompletedTask };

    /// <summary>The states without a quorum.</summary>
    public static BadMember[] Outages { get; } =
    [
        new("cold start", t =>
        {
            Array.ForEach(t.All, member => member.Process.Kill());
            return t.StartBadAsync();
        })
        { End = t => t.StartAllAsync() },

        new("lone survivor", t => Task.Run(() => Array.ForEach(t.All[1..], member => member.Process.Kill())))
        { End = t => t.StartAllAsync() },
    ];

    /// <summary>
    /// All members have started, and none reaches another. Watches circle among them until the network comes, so some
    /// begin on a member that has just been unable to serve. A member forgets the lab's faults when it restarts, but
    /// the others remember them.
    /// </summary>
    public static BadMember LateNetwork { get; } = new("late peer network", async t =>
    {
        foreach (var member in t.All.Reverse())
        {
            await t.Deployment.KvorumAsync("lab", "isolate", member.Name);
            await member.StopAsync();
            await t.StartAllAsync();
        }
    })
    { Flags = ["--lab"], End = t => t.HealAsync() };

    /// <summary>Routes and start times are dimensions of a trial, so the rows that differ only in them go.</summary>
    public static BadMember[] BesideMajority { get; } =
    [
        .. BadMember.All.Where(row => row is { IsBehindBalancer: false, IsBrief: false }),

        new("catching up", async t =>
        {
            await t.Bad.StopAsync();
            await t.WriteLargeValuesAsync(count: 6);
            await t.Deployment.KvorumAsync("lab", "bandwidth", "all", t.Bad.Name, "256KiB");
            await t.StartBadAsync();
        })
        { Flags = ["--lab"], End = t => t.HealAsync() },

        new("replaying its log", async t =>
        {
            await WriteSlowEntriesAsync(t);
            await t.Bad.StopAsync();
            await t.StartBadAsync();
        }),
    ];

    /// <summary>The faults that need nothing of Kvorum.</summary>
    public static BadMember[] OfEtcd { get; } =
        [.. Outages, .. BesideMajority.Where(row => row.Name is "killed" or "frozen")];

    /// <summary>Writes small entries that take long to apply, because each sorts many keys.</summary>
    private static async Task WriteSlowEntriesAsync(Trio trio)
    {
        var keys = Enumerable.Range(0, 20_000).Select(number => Step.Put($"many/{number}", "same"));
        foreach (var puts in keys.Chunk(128))
        {
            await trio.Healthy.CommitAsync(new Transaction().Then(puts));
        }

        var sort = Step.List(KeyRange.Prefix("many/"), new() { Order = KeyOrder.Value, Limit = 1 });
        var slow = new Transaction().Then([.. Enumerable.Repeat(sort, 8), Step.Put("slow", "entry")]);
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < ReplayTime;)
        {
            await trio.Healthy.CommitAsync(slow);
        }
    }
}
