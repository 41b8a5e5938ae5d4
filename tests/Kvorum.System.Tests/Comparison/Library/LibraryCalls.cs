using Kvorum.Client;

namespace Kvorum.SystemTests.Comparison;

/// <summary>The calls of the .NET client. They have the names of the Go client's.</summary>
internal sealed class LibraryCalls(KvorumClient client, Order order)
{
    public static Dictionary<string, Func<LibraryCalls, Task>> All { get; } = new()
    {
        ["Range"] = use => use.GetAsync(ReadConsistency.Linearizable),
        ["LocalRange"] = use => use.GetAsync(ReadConsistency.Local),
        ["RangeStream"] = use => use.ScanAsync(),
        ["Put"] = use => use.Client.PutAsync(use.Key, "new", new PutOptions { Timeout = use.Deadline }),
        ["DeleteRange"] = use => use.Client.DeleteAsync(use.Key, use.Options),
        ["Txn"] = use => use.TakeAsync(),
        ["Watch"] = use => use.FirstChangeAsync(use.Shared.BusyKey, from: null),
        ["PastWatch"] = use => use.ReplayAsync(),
        ["Mutex"] = use => use.LockAsync(),
        ["LeaseGrant"] = use => use.Client.GrantFixedLeaseAsync(TimeSpan.FromMinutes(10), use.Options),
        ["LeaseRevoke"] = use => use.Client.RevokeLeaseAsync(1, use.Options),
        ["LeaseKeepAlive"] = async use => Expect(await use.Client.RenewLeaseAsync(use.Lease, use.Options) is not null),
        ["LeaseTimeToLive"] = async use => Expect(await use.Client.FindLeaseAsync(use.Lease, use.Options) is not null),
        ["LeaseLeases"] = async use => Expect((await use.Client.ListLeasesAsync(use.Options)).Contains(use.Lease)),
        ["MemberList"] = use => use.Client.ListMembersAsync(use.Options),
        ["Alarm"] = use => use.Client.ListAlarmsAsync(use.Options),
        ["AuthStatus"] = use => use.Client.Auth.GetStatusAsync(),
        ["UserGet"] = use => use.Client.Auth.GetUserRolesAsync(use.Shared.Account),
        ["Leader"] = async use =>
            Expect(await new LeaderElection(use.Client, use.Shared.Election).LeaderAsync(use.Options) is not null),
    };

    private KvorumClient Client => client;

    private SharedData Shared => order.Shared;

    private long Lease => Shared.Lease;

    private string Key => $"{order.Key}/0";

    private TimeSpan? Deadline => order.DeadlineMs == 0 ? null : TimeSpan.FromMilliseconds(order.DeadlineMs);

    private CallOptions Options => new() { Timeout = Deadline };

    public static void Expect(bool isRight)
    {
        if (!isRight)
        {
            throw new InvalidDataException("The result is wrong.");
        }
    }

    private void Check(KeyValue? found) => Expect(found?.Text.Length == order.Value.Length);

    private async Task GetAsync(ReadConsistency consistency) => Check(
        await client.GetAsync(order.Value.Key, new ReadOptions { Consistency = consistency, Timeout = Deadline }));

    private async Task ScanAsync() => Check(await client
        .ScanAsync(KeyRange.Prefix(order.Value.Key), new ReadOptions { Timeout = Deadline }).SingleOrDefaultAsync());

    private async Task TakeAsync()
    {
        var result = await client.CommitAsync(new Transaction().Then(Step.Get(Key), Step.Delete(Key)), Options);
        Check(result.Steps[0].Item);
    }

    private async Task LockAsync()
    {
        var wanted = new DistributedLock(client, Key);
        _ = await (Deadline is { } wait ? wanted.TryAcquireAsync(wait) : AcquireAsync())
            ?? throw new KvorumUnavailableException("The free lock was not acquired in time.");

        async Task<HeldLock?> AcquireAsync() => await wanted.AcquireAsync();
    }

    private async Task<KeyValue> FirstChangeAsync(string key, long? from)
    {
        var first = client.Watch(KeyRange.Of(key), new WatchOptions { FromRevision = from }).FirstAsync().AsTask();
        return (await first.WaitAsync(Deadline ?? Timeout.InfiniteTimeSpan)).Changes[0].Current;
    }

    private async Task ReplayAsync()
    {
        try
        {
            Check(await FirstChangeAsync(order.Value.Key, Shared.Revision));
        }
        catch (KvorumCompactedException e) when (e.CompactedRevision > Shared.Revision)
        {
            // That is the right result in a compacted history.
        }
    }
}
