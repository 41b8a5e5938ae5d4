using static Kvorum.Kv.Tests.AuthCommands;
using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>A change of one user, role or quota updates the state, and does not rebuild it from all others.</summary>
public sealed class TenantChangeTests
{
    private const int Others = 5_000;

    [Fact]
    public void A_change_of_a_quota_allocates_only_the_arrays_that_it_changes()
    {
        var names = Enumerable.Range(0, Others).Select(i => $"{i:d4}/").ToArray();
        var state = new QuotaState(
            [.. names.Select(name => new PrefixUse(new(Bytes(name)) { KeysMax = 1 }, 0, 0))],
            [.. names.Select(name => new UserQuota(name) { LeasesMax = 1 })]);

        // Two tables of names and quotas, and one of prefixes with 16 bytes of each.
        Assert.InRange(BytesPerOther(() => state.With(new UserQuota("2500") { LeasesMax = 2 })), 0, 4 * 8);
        Assert.InRange(BytesPerOther(() => state.With(new PrefixUse(new(Bytes("25")) { KeysMax = 2 }, 0, 0))), 0, 24);

        static long BytesPerOther(Action change)
        {
            change();
            var before = GC.GetAllocatedBytesForCurrentThread();
            change();
            return (GC.GetAllocatedBytesForCurrentThread() - before) / Others;
        }
    }

    [Fact]
    public void Changed_quotas_equal_those_that_are_built_from_the_start()
    {
        var (random, state) = (new Random(1), QuotaState.Empty);
        string[] names = ["", "a", "aa", "aab", "ab", "b", "\uFFFD", "😀"];
        for (var step = 0; step < 3_000; step++)
        {
            var name = random.GetItems(names, 1)[0];
            state = random.Next(2) == 0
                ? state.With(new UserQuota(name) { LeasesMax = Limit(), WorkMax = Limit() })
                : state.With(new PrefixUse(new(Bytes(name)) { BytesMax = Limit(), KeysMax = Limit() }, 0, 0));

            var built = Assert.IsType<QuotaState>(QuotaState.Create([.. state.All]));
            Assert.Equal(built.HasByteQuota, state.HasByteQuota);
            Assert.Equal(ParentsOf(built), ParentsOf(state));
            Assert.Equal(names.Select(one => AnswersOf(built, one)), names.Select(one => AnswersOf(state, one)));
        }

        long? Limit() => random.Next(4) == 0 ? random.Next(100) : null;

        static IEnumerable<Quota?> ParentsOf(QuotaState state) => state.Prefixes.Select(use => use.Parent?.Quota);

        static (Quota, long?, Quota?) AnswersOf(QuotaState state, string name) =>
            (state.LimitsOf(name), state.FindWorkQuota(name), state.Find(Bytes(name).Span)?.Quota);
    }

    [Fact]
    public void The_running_total_of_users_and_roles_equals_their_sum()
    {
        var random = new Random(1);
        using var test = Protected();
        for (var step = 0; step < 5_000; step++)
        {
            test.Apply(NextAuthCommand(random));

            var auth = test.Machine.Auth;
            Assert.Equal(auth.Users.Sum(user => user.Bytes) + auth.Roles.Sum(role => role.Bytes), auth.Bytes);
        }
    }
}
