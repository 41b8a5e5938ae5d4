namespace Kvorum.Client.Tests;

/// <summary>A set finds the members that every release stored, and writes the bytes of release 0.5.</summary>
[Collection(ClusterCollection.Name)]
public sealed class ReleasedMemberTests(ClusterFixture nodes)
{
    [Fact]
    public async Task Recorded_members_are_found_and_removed()
    {
        var rows = Repository.Read("tests/Kvorum.Client.Tests/ReleasedMembers.txt").Split('\n')
            .Where(line => line is [not '#', ..]).Select(line => line.Split(' ', 3)).ToArray();
        Assert.Equal(ReleasedMembers.All.Keys, rows.Where(row => row[0] == "0.5").Select(row => row[1]));

        // An empty object identifies no member.
        await Assert.AllAsync(
            rows.Where(row => row[2] != "{}"),
            row => (Task)CheckAsync((dynamic)ReleasedMembers.All[row[1]], row[0], row[2]));
    }

    [Fact]
    public async Task A_marked_field_neither_fails_a_call_nor_matches_another_member()
    {
        var set = new DistributedSet<Letter>(nodes.Client, "members/awkward");
        var cycle = new List<object>();
        cycle.Add(cycle);
        var lazy = new Lazy<int>(() => 1);
        object[] contents =
            [cycle, lazy, new TaskCompletionSource<int>().Task, new string('x', 65_500), new int[99_999]];
        foreach (var content in contents)
        {
            Assert.True(await set.AddAsync(new Letter { Scratch = content }));
            Assert.True(await set.RemoveAsync(new Letter { Scratch = content }));
        }

        Assert.False(lazy.IsValueCreated);
        Assert.True(await set.AddAsync(new Letter { Id = 1 }));
        Assert.False(await set.RemoveAsync(new Letter { Id = 1, To = ValueEffectTests.Once() }));
    }

    [Fact]
    public async Task An_iterator_or_query_in_a_marked_field_is_not_enumerated()
    {
        var set = new DistributedSet<Letter>(nodes.Client, "members/lazy");
        var reads = 0;
        var counted = Enumerable.Range(0, 3).Select(_ => Interlocked.Increment(ref reads));

        foreach (var sequence in new[] { counted, counted.AsQueryable() })
        {
            Assert.True(await set.AddAsync(new Letter { Scratch = sequence }));
            Assert.True(await set.ContainsAsync(new Letter { Scratch = sequence }));
            Assert.True(await set.RemoveAsync(new Letter { Scratch = sequence }));
        }

        Assert.Equal(0, reads);
    }

    private async Task CheckAsync<T>(T value, string release, string stored)
        where T : notnull
    {
        var name = $"members/{Guid.NewGuid():N}";
        var set = new DistributedSet<T>(nodes.Client, name);
        await nodes.Client.PutAsync($"{name}/{stored}", "");

        Assert.True(await set.ContainsAsync(value));
        Assert.True(await set.ContainsAsync(await set.ReadAsync().SingleAsync()));
        Assert.False(await set.AddAsync(value));
        Assert.True(await set.RemoveAsync(value));
        Assert.Equal(0, await set.CountAsync());
        if (release == "0.5")
        {
            Assert.True(await set.AddAsync(value));
            Assert.NotNull(await nodes.Client.GetAsync($"{name}/{stored}"));
        }
    }

    private sealed class Letter
    {
        public int Id;

        [NonSerialized]
        public object? Scratch;

        public IEnumerable<string> To { get; set; } = [];
    }
}
