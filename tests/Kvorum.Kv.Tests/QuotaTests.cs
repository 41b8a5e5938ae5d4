using static Kvorum.Kv.Tests.AuthCommands;
using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>Quotas, and what one user can take from another.</summary>
public class QuotaTests
{
    private static readonly Put AlicesPut = new(Bytes("a/once"), default) { Session = new SessionStamp(1, 1) };

    [Fact]
    public void A_quota_below_the_use_stops_only_growth_and_the_refusal_names_it()
    {
        using var test = Tenants();
        test.Do(PutOf("a/1", "12345"), PutOf("a/2", "12345"));
        test.Do(new SetQuota(new PrefixQuota(Bytes("a/")) { BytesMax = 9 }));

        var refused = test.As("root", PutOf("a/1", "123456"));

        Assert.Equal(new QuotaExcess(QuotaResource.Bytes, "a/", 16, 9), refused.Detail);
        test.Do(PutOf("a/1", "54321"), PutOf("a/1", "1"), PutOf("b/1", "another prefix"), Delete("a/2"));
        Assert.Equal((4, 1), (test.Machine.Quotas.Prefixes[0].Bytes, test.Machine.Quotas.Prefixes[0].Keys));
        Assert.Equal(CommandStatus.PermissionDenied, test.As("bob", PutOf("a/1", "far too long")).Status);
        Assert.Equal(
            CommandStatus.PermissionDenied, test.As("alice", new SetQuota(new PrefixQuota(Bytes("a/")))).Status);
    }

    [Fact]
    public void A_refused_write_runs_when_it_is_retried_with_room()
    {
        using var test = Tenants();
        test.Do(new SetQuota(new PrefixQuota(Bytes("a/")) { KeysMax = 0 }));
        Assert.Equal(CommandStatus.QuotaExceeded, test.As("alice", AlicesPut).Status);
        Assert.Equal(0, test.Machine.SessionCount);

        Assert.Equal(1, test.As("root", new SetQuota(new PrefixQuota(Bytes("a/")))).Count);
        var first = test.As("alice", AlicesPut);
        test.Do(new SetQuota(new PrefixQuota(Bytes("a/")) { BytesMax = 0 }));

        Assert.Equal((CommandStatus.Ok, first), (first.Status, test.As("alice", AlicesPut)));
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(5, 13)]
    [InlineData(1_000, 17)]
    public void A_key_finds_its_longest_prefix_wherever_the_prefixes_differ(int commonBytes, int middleBytes)
    {
        var (random, state) = (new Random(commonBytes), QuotaState.Empty);
        for (var step = 0; step < 2_000; step++)
        {
            if (step % 10 == 0)
            {
                var quota = new PrefixQuota(Pick(isCut: step > 1_000)) { KeysMax = step % 30 == 0 ? null : 1 };
                state = state.With(new PrefixUse(quota, 0, 0));
            }

            var key = Pick(isCut: step % 2 == 0);
            Assert.Same(
                state.Prefixes.Where(use => key.AsSpan().StartsWith(use.Prefix)).MaxBy(use => use.Prefix.Length),
                state.Find(key));
        }

        byte[] Pick(bool isCut)
        {
            byte[] key = [.. new byte[commonBytes], .. Some(1), .. new byte[middleBytes], .. Some(random.Next(5))];
            return isCut ? [.. key[..random.Next(key.Length)], .. Some(random.Next(2))] : key;
        }

        byte[] Some(int count) => random.GetItems<byte>([0, 1, 255], count);
    }

    [Fact]
    public void A_prefix_in_a_refusal_stays_text() => Assert.Equal(
        @"é\x0a\x1b\xff\x5c\xe2\x80\xae",
        QuotaExcess.Of(QuotaResource.Keys, [.. "é\n\e"u8, 0xFF, .. "\\\u202E"u8], 1, 1).Subject);

    [Fact]
    public void Bad_quotas_are_not_proposed_and_their_number_is_limited()
    {
        Quota[] bad =
        [
            new PrefixQuota(Bytes("a")) { BytesMax = -1 }, new PrefixQuota(new byte[1_025]) { KeysMax = 1 },
            new UserQuota("a\n") { LeasesMax = 1 }, new UserQuota(new string('u', 256)),
            new UserQuota("") { WorkMax = -2 },
        ];
        Assert.All(bad, quota => Assert.Contains("expected", CommandValidation.Check(new SetQuota(quota))));

        using var initial = new InitialState
        {
            Quotas = QuotaState.Create(
                [.. Enumerable.Range(0, Quota.CountMax).Select(i => new UserQuota($"{i:D5}") { LeasesMax = 1 })])!,
        };
        using var capture = initial.Capture(1, 0);
        using var test = new TestMachine();
        test.Machine.Restore(Source(Snapshot(capture)));
        Assert.Equal(CommandStatus.TooManyQuotas, test.Apply(new SetQuota(new UserQuota("") { WorkMax = 1 })).Status);
        test.Do(new SetQuota(new UserQuota("00001") { LeasesMax = 2 }), new SetQuota(new UserQuota("00002")));
        test.Do(new SetQuota(new UserQuota("") { WorkMax = 1 }));
    }

    [Fact]
    public void A_lease_quota_counts_times_to_live_and_lets_renewals_and_refreshes_pass()
    {
        using var test = Tenants();
        test.Do(new SetQuota(new UserQuota("") { LeasesMax = 2 }));
        test.Do(new SetQuota(new UserQuota("bob") { LeasesMax = 0 }));
        var expiring = PutOf("a/1", "v") with { TtlSeconds = 60 };
        Command[] allowed = [new LeaseGrant(1, 60), expiring, expiring, Then(expiring), new LeaseRenew(1)];
        Assert.All(allowed, command => Assert.Equal(CommandStatus.Ok, test.As("alice", command).Status));

        var another = expiring with { Key = Bytes("a/2") };
        Assert.All((Command[])[new LeaseGrant(2, 60), another, Then(expiring, another)], command =>
            Assert.Equal(new QuotaExcess(QuotaResource.Leases, "alice", 2, 2), test.As("alice", command).Detail));
        Assert.Equal(CommandStatus.QuotaExceeded, test.As("bob", new LeaseGrant(2, 60)).Status);
        Assert.All([3, 4, 5], id => Assert.Equal(CommandStatus.Ok, test.As("root", new LeaseGrant(id, 60)).Status));

        test.Do(Change(AuthAction.DeleteUser, "alice"));
        test.Machine.Restore(Source(test.Snapshot()));
        Assert.Equal(2, test.Machine.LeaseIdsOf("alice", limit: 9).Count);
    }

    [Fact]
    public void Whoever_holds_most_leases_is_refused_first_and_root_last()
    {
        using var test = Tenants(new KvOptions { LeasesMax = 900 });
        var id = 0;
        int Grab(string user) => Enumerable.Range(0, 1_000)
            .TakeWhile(_ => test.As(user, new LeaseGrant(++id, 60)).Status is CommandStatus.Ok).Count();

        Assert.Equal([800, 25, 0, 75], [Grab("bob"), Grab("alice"), Grab("bob"), Grab("root")]);
    }

    [Theory]
    [InlineData("b/key", 0)] // So many sessions.
    [InlineData("b/key", 60_000)] // So large results.
    [InlineData("a/key", 0)] // Refused.
    public void Another_users_sessions_do_not_displace_a_result(string key, int valueBytes)
    {
        using var test = Tenants(
            new KvOptions { SessionsMax = 50, AnswersPerSessionMax = 2, RecordedBytesMax = 1 << 18 });
        var first = test.As("alice", AlicesPut);
        for (var i = 2u; i < 200; i++)
        {
            var flood = new Put(Bytes(key), new byte[valueBytes]) { ReturnPrevious = true, Session = new(i, 1) };
            test.As("bob", flood);
            test.Apply(flood with { Session = new(1_000 + i, 1) }); // Anonymous.
            if (i == 100)
            {
                test.Machine.Restore(Source(test.Snapshot()));
            }
        }

        Assert.Equal(key == "a/key", test.Machine.SessionCount == 1);
        Assert.Equal(first, test.As("alice", AlicesPut));
        Assert.Equal(test.Machine.SessionBytes, test.Machine.Holders.Sum(holder => holder.SessionBytes));
    }

    [Fact]
    public void Early_expiry_spares_a_small_holder()
    {
        using var test = Tenants();
        var first = test.As("alice", AlicesPut);
        Assert.All([2u, 3u], i => test.As("bob", PutOf("b/1", "") with { Session = new(i, 1) }));

        Assert.Equal(2, test.Apply(new ExpireSessions(ulong.MaxValue) { IsFair = true }).Count);
        Assert.Equal(first, test.As("alice", AlicesPut));
        Assert.Equal(1, test.Apply(new ExpireSessions(ulong.MaxValue)).Count);
    }

    [Theory]
    [InlineData("compare")]
    [InlineData("range")]
    [InlineData("history")]
    [InlineData("value")]
    [InlineData("delete")]
    public void At_cluster_version_6_a_transaction_has_a_work_limit_that_root_can_raise(string kind)
    {
        using var test = Tenants();
        test.Do([.. Enumerable.Range(0, 1_000).Select(i => PutOf($"a/{i}", ""))]);
        test.Do(new Put(Bytes("a/z"), new byte[1 << 20]));
        test.Do(new SetQuota(new PrefixQuota(Bytes("a/")) { KeysMax = 5_000 }));
        var range = new RangeQuery(Bytes("a/0"), Bytes("a/a")) { CountOnly = true };
        var part = kind switch
        {
            "compare" => new TxnOperation
            {
                Txn = new(
                    [new(range.Key, CompareTarget.Version, CompareOperator.Less) { RangeEnd = range.RangeEnd }],
                    [], []),
            },
            "range" => new TxnOperation { Range = range },
            "history" => new TxnOperation { Range = range with { AtRevision = test.Machine.Revision } },
            "value" => new TxnOperation { Txn = new([new(Bytes("a/z"), CompareTarget.Value, default)], [], []) },
            _ => new TxnOperation { DeleteRange = new(range.Key, range.RangeEnd) },
        };
        if (kind == "history")
        {
            test.Do(new DeleteRange(range.Key, range.RangeEnd));
        }

        var txn = new Txn([], [.. Enumerable.Repeat(part, 120), new() { Put = PutOf("a/new", "") }], []);
        var revision = test.Machine.Revision;
        var refused = Assert.IsType<QuotaExcess>(test.As("alice", txn).Detail);

        Assert.Equal((QuotaResource.Work, 100_000, revision), (refused.Resource, refused.Limit, test.Machine.Revision));
        test.Do(new SetQuota(new UserQuota("alice") { WorkMax = 200_000 }));
        Assert.Equal(CommandStatus.Ok, test.As("alice", txn).Status);
        test.Do(new SetQuota(new UserQuota("") { WorkMax = 0 }));
        Assert.Equal(CommandStatus.Ok, test.As("root", txn).Status);
    }

    [Fact]
    public void Before_cluster_version_6_nothing_has_an_owner_or_a_limit()
    {
        using var test = Protected();
        test.As("bob", new LeaseGrant(1, 60));
        test.As("bob", AlicesPut);

        Assert.Equal([("", 1, 1)], test.Machine.Holders.Select(one => (one.Name, one.Leases, one.Sessions)));
        Assert.NotEqual(CommandStatus.Ok, test.As("root", new SetQuota(new UserQuota("") { WorkMax = 1 })).Status);
    }

    private static TestMachine Tenants(KvOptions? options = null)
    {
        var test = Protected(options: options);
        test.Do(new SetClusterVersion(ClusterVersion.Quotas));
        test.Do(Grant("alice", KeyAccess.ReadWrite, "a/", "a0"), Grant("bob", KeyAccess.ReadWrite, "b/", "b0"));
        return test;
    }

    private static Put PutOf(string key, string value) => new(Bytes(key), Bytes(value));

    private static DeleteRange Delete(string key) => new(Bytes(key), default);

    private static Txn Then(params Put[] puts) => new([], [.. puts.Select(put => new TxnOperation { Put = put })], []);
}
