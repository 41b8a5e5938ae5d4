using System.Diagnostics;
using Kvorum.Client;
using Kvorum.SystemTests.Mistakes;
using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.BadMembers;

/// <summary>
/// Runs three rows of <see cref="BadMember"/> by seed. KVORUM_LONG runs all, with and without authentication, and
/// KVORUM_BAD_MEMBERS likewise those that it names, separated by '|'.
/// </summary>
[Trait("Campaign", "sample")]
[Trait("Leadership", "stable")]
public sealed class BadMemberTests
{
    /// <summary>etcdctl picks its endpoint at random, so it needs several tries to reach a given one.</summary>
    private const int TriesMax = 60;

    private readonly List<(string Name, Func<bool> IsHeld)> _locks = [];
    private readonly Stopwatch _sinceLastLock = new();

    public static TheoryData<string, bool> Rows()
    {
        var named = Environment.GetEnvironmentVariable("KVORUM_BAD_MEMBERS")?.Split('|');
        var names = named ?? [.. BadMember.All.Select(row => row.Name)];
        new Random(ProcedureTests.Seed).Shuffle(names);
        return Campaign.IsLong || named is not null
            ? new MatrixTheoryData<string, bool>(names, [false, true])
            : [(names[0], false), (names[1], true), (names[2], false)];
    }

    [Theory]
    [MemberData(nameof(Rows))]
    public async Task Applications_keep_working_beside_a_member_that_is(string state, bool hasUsers)
    {
        var row = BadMember.All.Single(one => one.Name == state);
        await using var trio = new Trio(row, hasUsers ? Mistake.Usual : Mistake.Open);
        using Application library = new LibraryApplication(trio);
        using Application kvorum = new CommandApplication(trio, isEtcdctl: false);
        using Application etcdctl = new CommandApplication(trio, isEtcdctl: true);
        try
        {
            await row.Form(trio);
            await trio.BeginAsync();
            var earlier = library.Watch("app/earlier");
            await SeesChangeAsync(trio, "app/earlier", earlier);
            _locks.Add(("app/earlier-library", await library.LockAsync("app/earlier-library")));
            _locks.Add(("app/earlier-kvorum", await kvorum.LockAsync("app/earlier-kvorum")));
            await row.Make(trio);
            await row.Settle(trio);
            await SeesChangeAsync(trio, "app/earlier", earlier);
            await trio.Deployment.Workload.PauseAsync();
            await UseAsync(trio, row, library);
            await UseAsync(trio, row, kvorum);
            await (row.FailsGoClients ? ExpectFailureAsync(etcdctl) : UseAsync(trio, row, etcdctl));
            await CheckLocksAsync(trio);
        }
        catch (Exception e) when (e is not Xunit.Sdk.SkipException)
        {
            throw new ClusterStoryException(e, trio.Deployment.Logs(lines: 15));
        }
    }

    private static async Task ExpectFailureAsync(Application application)
    {
        Exception? failure = null;
        for (var tries = 0; tries < TriesMax && failure is null; tries++)
        {
            failure = await Record.ExceptionAsync(() => application.PutAsync("app/exception", "1"));
        }

        Assert.Contains("etcdserver: no leader", failure?.Message);
    }

    private static Task SeesChangeAsync(Trio trio, string key, Func<string, bool> hasReported)
    {
        var value = $"{Guid.NewGuid()}";
        return Deployment.EventuallyAsync(() => $"an event of {key}", async () =>
        {
            await trio.Healthy.PutAsync(key, value);
            return hasReported(value);
        });
    }

    private async Task UseAsync(Trio trio, BadMember row, Application application)
    {
        await UntilAskedAsync("write", "Put|Txn", async key =>
        {
            await application.PutAsync(key, "written");
            Assert.Equal(1, (await trio.Healthy.GetAsync(key))?.Version);
        });
        await UntilAskedAsync("read", "Range", async key =>
        {
            await trio.Healthy.PutAsync(key, "new");
            Assert.Equal("new", await application.GetAsync(key, isLocal: false));
        });
        await UntilAskedAsync("local", "Range", async _ =>
            Assert.Equal(Trio.History, await application.GetAsync(Trio.HistoryKey, isLocal: true)));
        if (!(row.FailsGoWatches && application.Name is "etcdctl"))
        {
            await UntilAskedAsync("watch", "Watch", key => SeesChangeAsync(trio, key, application.Watch(key)));
        }

        await UntilAskedAsync("lock", "LeaseGrant|Txn", async name =>
        {
            _locks.Add((name, await application.LockAsync(name)));
            _sinceLastLock.Restart();
        });

        // Every repetition must succeed.
        async Task UntilAskedAsync(string operation, string methods, Func<string, Task> run)
        {
            // Kvorum's clients stay on the member that has served their login or their first read.
            methods += application.Name is "etcdctl" ? "" : "|Authenticate|Range";
            await (row.IsBrief ? row.Make(trio) : Task.CompletedTask);
            var before = await trio.TimesAskedAsync(methods);
            for (var tries = 0; tries == 0 || await trio.TimesAskedAsync(methods) == before; tries++)
            {
                Assert.True(tries < TriesMax, $"No {operation} of {application.Name} asked the bad member.");
                await (row.IsBehindBalancer ? trio.ShiftBalancerAsync() : Task.CompletedTask);
                await run($"app/{application.Name}/{operation}-{tries}");
            }
        }
    }

    /// <summary>Checks the locks until each would have expired without renewals.</summary>
    private Task CheckLocksAsync(Trio trio) => Deployment.EventuallyAsync(() => "the locks' TTL", async () =>
    {
        var isOver = _sinceLastLock.Elapsed > Application.LockTtl + TimeSpan.FromSeconds(2);
        foreach (var (name, isHeld) in _locks)
        {
            Assert.True(isHeld() && await trio.Healthy.CountAsync(KeyRange.Prefix($"{name}/")) > 0, $"{name} is lost.");
        }

        return isOver;
    });
}
