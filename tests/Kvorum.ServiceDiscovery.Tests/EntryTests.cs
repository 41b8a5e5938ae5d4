namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>What a caller makes of entries that other programs have written.</summary>
public sealed class EntryTests(SharedNode node)
{
    /// <summary>Each value, with the URL that <c>http://NAME</c> then resolves to; null if it is skipped.</summary>
    private static readonly (string Value, string? Url)[] Rows =
    [
        ("secret", null),
        ("", null),
        ("""["secret"]""", null),
        ("""{"Op":"secret","Addr":"a:1"}""", null),
        ("""{"Op":256,"Addr":"a:1"}""", null),
        ("""{"Addr":7}""", null),
        ("""{"Addr":"a:1","Urls":"http://secret:1"}""", null),
        ("""{"Addr":"a:1","Urls":[7]}""", null),
        ("""{"Addr":"a:1","Urls":[null]}""", null),
        ("""{"Addr":"\ud800:1"}""", null),
        ("{}", null),
        ("""{"Addr":""}""", null),
        ("""{"Addr":"secret"}""", null),
        ("""{"Addr":":8080"}""", null),
        ("""{"Addr":"0.0.0.0:1"}""", null),
        ("""{"Addr":"[::]:1"}""", null),
        ("""{"Addr":"a:0"}""", null),
        ("""{"Addr":"a:65536"}""", null),
        ("""{"Addr":"unix:///run/secret"}""", null),
        ("""{"Addr":"http://a:1"}""", null),
        ("""{"Addr":"a:1","Urls":["http://me:secret@a:1"]}""", null),
        ("""{"Addr":"a:1","Urls":["http://a:1/secret"]}""", null),
        ("""{"Addr":"a:1","Urls":["http://a:1?secret"]}""", null),
        ($$"""{"Addr":"a:1","Metadata":"{{new string('x', 16 * 1024)}}"}""", null),
        ("""{"aDDR":"H1:1","Weight":3,"Metadata":{"a":[1]}}""", "http://h1:1"),
        ("""{"Op":2,"Addr":"h2:2","Metadata":"text","Urls":null}""", "http://h2:2"),
        ("""{"Op":0,"Addr":"[fd00::3]:3","Metadata":null}""", "http://[fd00::3]:3"),
        ("""{"Addr":"h4:4","Urls":["https://h4:5","http://h4:4/"]}""", "http://h4:4"),
        ("""{"Addr":"h4:4"}""", "http://h4:4"),
    ];

    [Fact]
    public Task Malformed_entries_are_skipped_with_one_warning_and_others_are_used() =>
        CheckAsync((key, value) => node.Client.PutAsync(key, value));

    [Fact]
    [Trait("Campaign", "sample")]
    public Task Entries_that_etcdctl_writes_are_read_alike()
    {
        EtcdCtl.Require();
        return CheckAsync(async (key, value) =>
        {
            // Given an empty argument, etcdctl writes an empty value.
            var (exit, output) = await EtcdCtl.TryRunAsync(node.Url, "", "--command-timeout=20s", "put", key, value);
            Assert.True(exit == 0, output);
        });
    }

    private async Task CheckAsync(Func<string, string, Task> put)
    {
        var name = SharedNode.NewName();
        await using var caller = await App.CallerAsync(node.Endpoints, [name]);
        await put($"services/{name}-v2/a", """{"Addr":"other:1"}""");
        await put($"services/{name}-v2/b", "malformed, but not listed");
        await put($"services/{name}", """{"Addr":"other:2"}""");
        foreach (var (index, row) in Rows.Index())
        {
            await put($"services/{name}/row\n{index}", row.Value);
        }

        await put($"services/{name}/a/deeper/key", """{"Addr":"h5:5"}""");

        await caller.ResolvesAsync(
            $"http://{name}", [.. Rows.Select(row => row.Url).OfType<string>().Distinct(), "http://h5:5"]);
        Assert.Equal(
            Rows.Index().Where(row => row.Item.Url is null)
                .Select(row => $"services/{name}/row\\n{row.Index}").Order(StringComparer.Ordinal),
            caller.Logged("Warning: Skipping").Select(line => line.Split('\'')[1]).Order(StringComparer.Ordinal));
        Assert.Empty(caller.Logged("secret"));
    }
}
