using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Kvorum.Server.Api.Rest;
using Kvorum.Server.Requests;
using Kvorum.Server.Tests.Auth;
using Microsoft.Extensions.Time.Testing;
using static Kvorum.Server.Tests.Auth.SecuredCluster;

namespace Kvorum.Server.Tests.Rest;

public sealed class LockRouteTests
{
    private const string Claim = """{"kvorum":"lock","pid":7}""";

    [Fact]
    public async Task A_user_sees_only_whole_names_that_it_may_read_and_no_other_user()
    {
        await using var cluster = await StartAsync();
        await cluster.GrantAsync("READWRITE", "vote/", "vote0");
        await cluster.GrantAsync("READ", "half/1", "half/2");
        await cluster.GrantAsync("READ", "half/items/", "half/items0");
        await EnterAsync(cluster, "app/own/2", lease: 2, Claim, Alice);
        await EnterAsync(cluster, "app/roots/1", lease: 1, Claim);
        await EnterAsync(cluster, "secret/1", lease: 1, Claim);
        await EnterAsync(cluster, "vote/1", lease: 1, "root's");
        await EnterAsync(cluster, "vote.candidate.1", lease: 1, Claim);
        await EnterAsync(cluster, "half/1", lease: 1);
        await EnqueueAsync(cluster, "app/jobs", "half", "secret-jobs");

        Assert.Equal(
            ["app/own holds alice True", "app/roots holds  True", "vote holds  False"],
            await LinesAsync(cluster, Alice));
        Assert.Equal(
            [
                "app/own holds alice True", "app/roots holds root True", "half holds root False",
                "secret holds root True", "vote holds root True",
            ],
            await LinesAsync(cluster, Root));
        Assert.Equal(["app/jobs"], Names(await cluster.OkAsync(Alice, "GET /v1/queues")));
    }

    [Fact]
    public async Task A_listing_gives_a_lease_as_the_locks_do()
    {
        await using var cluster = await SecuredCluster.StartAsync(1);
        await cluster.OkAsync(Root, "POST /v3/lease/grant", new { ID = $"{long.MaxValue}", TTL = 600 });
        await cluster.OkAsync(Root, "POST /v3/kv/put", new { key = "aw==", lease = $"{long.MaxValue}" });

        var listing = await cluster.OkAsync(Root, "GET /v1/kv?prefix=k");

        Assert.Equal("7fffffffffffffff", (string?)listing?["items"]?[0]?["lease"]);
    }

    [Fact]
    public async Task A_holder_that_waited_holds_since_the_release_and_compaction_makes_that_a_bound()
    {
        await using var cluster = await StartAsync(enables: false);
        var first = await EnterAsync(cluster, "m/2", lease: 2);
        var second = await EnterAsync(cluster, "m/1", lease: 1);
        Assert.Equal([$"2 holds {first}", $"1 waits {second}"], await StatesAsync(cluster));

        await EnterAsync(cluster, "m/data", lease: 1, "no contender");
        await cluster.OkAsync(null, "POST /v3/lease/revoke", new { ID = 2 });
        var later = await EnterAsync(cluster, "other", lease: 1);
        Assert.Equal([$"1 holds {later - 1}"], await StatesAsync(cluster));

        await cluster.OkAsync(null, "POST /v1/compact", new { revision = later });
        var since = (await cluster.OkAsync(null, "GET /v1/locks"))?["items"]?[0]?["contenders"]?[0]?["since"];
        Assert.Equal($"{later} false", $"{since?["revision"]} {since?["exact"]}");
    }

    [Theory]
    [InlineData("m/1", "", "unknown")]
    [InlineData("m/1", Claim, "holds")]
    [InlineData("m/0123456789abcdef-0x", "", "holds")]
    public async Task Only_a_client_of_etcd_may_be_waiting_for_an_older_key_that_is_no_contender(
        string key, string value, string state)
    {
        await using var cluster = await StartAsync(enables: false);
        await cluster.OkAsync(null, "PUT /v1/kv/m/data", 1);
        var first = await EnterAsync(cluster, key, lease: 1, value);
        var second = await EnterAsync(cluster, "m/2", lease: 2);

        Assert.Equal([$"{key[2..]} {state} {first}", $"2 waits {second}"], await StatesAsync(cluster));
    }

    [Theory]
    [InlineData("lock", "x x", "holds waits")]
    [InlineData("reader-writer-lock", "r r x r", "holds holds waits waits")]
    public async Task Undescribed_tickets_have_the_kind_of_their_path(string kind, string marks, string states)
    {
        await using var cluster = await StartAsync(enables: false);
        foreach (var (slot, mark) in marks.Split(' ').Index())
        {
            await EnterAsync(cluster, $"p/{kind}/n/0123456789abcdef-{slot}{mark}", lease: slot + 1);
        }

        Assert.Equal(states.Split(' '), (await StatesAsync(cluster)).Select(line => line.Split(' ')[1]));
        Assert.Equal(kind, $"{(await cluster.OkAsync(null, "GET /v1/locks"))?["items"]?[0]?["kind"]}");
    }

    [Theory]
    [InlineData("""{"kvorum":""")]
    [InlineData("""{"kvorum":null}""")]
    [InlineData("""{"kvorum":"<b>"}""")]
    [InlineData("""{"kvorum":"lock","pid":"one"}""")]
    [InlineData("""{"kvorum":"lock","host":"\ud800"}""")]
    public async Task A_malformed_description_is_shown_as_a_value(string value)
    {
        await using var cluster = await StartAsync(enables: false);
        await EnterAsync(cluster, "\xff/1", lease: 1, value);

        var found = (await cluster.OkAsync(null, "GET /v1/locks"))?["items"]?[0];

        Assert.Equal("/w== base64", $"{found?["name"]?["text"]} {found?["name"]?["encoding"]}");
        Assert.Null(found?["contenders"]?[0]?["claim"]);
        Assert.Equal(value, $"{found?["contenders"]?[0]?["value"]?["text"]}");
    }

    [Fact]
    public async Task A_listing_is_bounded_and_says_where_it_stopped()
    {
        await using var cluster = await StartAsync(enables: false);
        foreach (var name in new[] { "a", "b", "c" })
        {
            await EnterAsync(cluster, $"{name}/1", lease: 1, new string('é', 1_000));
        }

        for (var lease = 2; lease <= LockScan.ContendersMax + 1; lease++)
        {
            await EnterAsync(cluster, $"c/{lease:x}", lease);
        }

        var first = await cluster.OkAsync(null, "GET /v1/locks?limit=2");
        var second = await cluster.OkAsync(null, $"GET /v1/locks?limit=2&cursor={first?["next"]}");

        Assert.Equal(["a", "b", "c"], [.. Names(first), .. Names(second)]);
        Assert.Null(second?["next"]);
        var crowded = second?["items"]?[0];
        Assert.Equal("101 100", $"{crowded?["count"]} {crowded?["contenders"]?.AsArray().Count}");
        Assert.Equal(
            Enumerable.Range(1, LockScan.ContendersMax).Select(lease => $"{lease:x}"),
            crowded?["contenders"]?.AsArray().Select(one => $"{one?["id"]}"));
        Assert.Equal(new string('é', 128), $"{first?["items"]?[0]?["contenders"]?[0]?["value"]?["text"]}");
        Assert.Equal(["b"], Names(await cluster.OkAsync(null, "GET /v1/locks?prefix=b")));
    }

    [Fact]
    public async Task Small_steps_find_every_name_and_one_with_too_many_keys_is_marked()
    {
        await using var cluster = await StartAsync(enables: false);
        await EnqueueAsync(cluster, [.. Enumerable.Repeat("a", 6), "a/items/more", "b", "b"]);
        await EnterAsync(cluster, "a/1", lease: 1);
        for (var index = 0; index < 6; index++)
        {
            await cluster.OkAsync(Root, $"PUT /v1/kv/b/dead/{index:x36}", 1);
        }

        var node = cluster.Nodes.Servers[0].Node;

        var queues = Run(new QueueScan([], [], 9, node.Marks, TimeProvider.System) { NameRowsMax = 4 });
        var locks = Run(new LockScan([], [], 9, node.Marks, TimeProvider.System) { NameRowsMax = 4 });

        Assert.Equal(
            [("a", 4, 0, true), ("a/items/more", 1, 0, false), ("b", 2, 4, true)],
            queues.Select(queue => (queue.Name.Text, queue.Depth, queue.Dead, queue.Partial)));
        Assert.Equal("unknown", Assert.Single(Assert.Single(locks).Contenders).State);

        List<T> Run<T>(NameScan<T> scan)
        {
            using var view = node.OpenView();
            while (scan.Next is not null)
            {
                scan.Step(view, TenantVisibility.Open, rowsMax: 2);
            }

            return scan.Items;
        }
    }

    [Fact]
    public async Task A_slow_scan_ends_after_a_name_and_continues_past_it_and_stops_searching_the_history()
    {
        await using var cluster = await StartAsync(enables: false);
        await EnqueueAsync(cluster, "q", "q", "q/items/a", "r");
        foreach (var (key, lease) in new[] { ("a/1", 1), ("a/2", 2), ("a/b/1", 1), ("c/1", 1), ("c/2", 2) })
        {
            await EnterAsync(cluster, key, lease, """{"kvorum":"semaphore","holders":2}""");
        }

        var node = cluster.Nodes.Servers[0].Node;
        var slow = new FakeTimeProvider { AutoAdvanceAmount = TimeSpan.FromSeconds(5) };

        var locks = Pages(from => new LockScan([], from, 9, node.Marks, slow));
        var queues = Pages(from => new QueueScan([], from, 9, node.Marks, slow));

        Assert.Equal(["a", "a/b", "c"], locks.Select(one => one.Name.Text));
        Assert.Equal(["q", "q/items/a", "r"], queues.Select(one => one.Name.Text));
        Assert.Equal([true, false], locks[0].Contenders.Select(one => one.Since.Revision == one.Asked.Revision));

        List<T> Pages<T>(Func<byte[], NameScan<T>> create)
        {
            using var view = node.OpenView();
            List<T> items = [];
            for (byte[]? from = []; from is not null && items.Count < 9;)
            {
                var scan = create(from);
                scan.Step(view, TenantVisibility.Open, rowsMax: 100);
                Assert.True(scan.IsOver);
                items.AddRange(scan.Items);
                from = scan.Next;
            }

            return items;
        }
    }

    /// <summary>Does what etcd's clients do. The key has one byte for each character.</summary>
    private static async Task<long> EnterAsync(
        SecuredCluster cluster, string key, int lease, string value = "", string? caller = null)
    {
        await cluster.AskAsync(caller ?? Root, "POST /v3/lease/grant", new { ID = lease, TTL = 3_600 });
        var put = new { key = Convert.ToBase64String(Encoding.Latin1.GetBytes(key)), value = Base64(value), lease };
        var response = await cluster.OkAsync(caller ?? Root, "POST /v3/kv/put", put);
        return long.Parse($"{response?["header"]?["revision"]}", CultureInfo.InvariantCulture);
    }

    private static async Task EnqueueAsync(SecuredCluster cluster, params string[] queues)
    {
        foreach (var (index, queue) in queues.Index())
        {
            await cluster.OkAsync(Root, $"PUT /v1/kv/{queue}/items/{index:x36}", 1);
        }
    }

    private static string[] Names(JsonNode? listing) =>
        [.. listing?["items"]?.AsArray().Select(item => $"{item?["name"]?["text"]}") ?? []];

    private static Task<string[]> LinesAsync(SecuredCluster cluster, string caller) => ListAsync(
        cluster, caller, (name, one) => $"{name} {one["state"]} {one["user"]} {one["claim"] is not null}");

    private static Task<string[]> StatesAsync(SecuredCluster cluster) =>
        ListAsync(cluster, null, (_, one) => $"{one["id"]} {one["state"]} {one["since"]?["revision"]}");

    private static async Task<string[]> ListAsync(
        SecuredCluster cluster, string? caller, Func<string, JsonNode, string> describe) =>
    [
        .. from item in (await cluster.OkAsync(caller, "GET /v1/locks"))?["items"]?.AsArray() ?? []
           from contender in (item?["contenders"]?.AsArray() ?? []).OfType<JsonNode>()
           select describe($"{item?["name"]?["text"]}", contender),
    ];
}
