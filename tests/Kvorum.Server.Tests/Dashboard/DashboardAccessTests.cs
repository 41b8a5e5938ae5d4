using System.Text;
using System.Text.Json;
using Kvorum.Server.Hosting.Dashboard;
using static Kvorum.Server.Tests.Auth.SecuredCluster;

namespace Kvorum.Server.Tests.Dashboard;

public sealed class DashboardAccessTests
{
    [Fact]
    public async Task Streams_and_recordings_name_only_readable_keys_and_end_with_the_credentials()
    {
        await using var cluster = await StartAsync(2);
        var token = $"Bearer {await cluster.LogInAsync("alice")}";
        cluster.Nodes.Http.DefaultRequestHeaders.Add("Authorization", token);
        using var stream = await EventReader.OpenAsync(cluster.Nodes.Http, cluster.Nodes.Url(1, "/dashboard/stream"));
        using var feed = await EventReader.OpenAsync(cluster.Nodes.Http, cluster.Nodes.Url(1, "/dashboard/feed"));
        await cluster.OkAsync(Root, "PUT /v1/kv/payroll/put", 1);
        await cluster.OkAsync(Root, "POST /keys/payroll-list", new { type = "APPEND", value = "x" });
        (string Key, string End)[] deletes =
            [("payroll", ""), ("payroll/", "payroll0"), ("payroll", "\0"), ("app/", "payroll")];
        foreach (var (key, end) in deletes)
        {
            await cluster.OkAsync(Root, "POST /v3/kv/deleterange", new { key = Base64(key), range_end = Base64(end) });
        }

        await cluster.OkAsync(Root, "PUT /v1/kv/app/tea", "payroll value");
        await stream.UntilAsync(found => Shows(found, "n2", "put app/tea"));
        await feed.UntilAsync(found => Shows(found, "n1", "put app/tea"));
        var (_, recording) = await cluster.AskAsync(token, "GET /dashboard/recording");
        Assert.Contains("put app/tea", recording, StringComparison.Ordinal);
        Assert.DoesNotContain("payroll", recording, StringComparison.Ordinal);
        (_, recording) = await cluster.AskAsync(Root, "GET /dashboard/recording");
        Assert.Contains("delete app/ to payroll", recording, StringComparison.Ordinal);
        Assert.DoesNotContain("hidden", recording, StringComparison.Ordinal);

        await cluster.RevokeAppAsync();
        await cluster.OkAsync(Root, "PUT /v1/kv/app/payroll", 1);
        await cluster.OkAsync(Root, "POST /v3/lease/grant", new { TTL = 60 });
        await stream.UntilAsync(found => Shows(found, "n2", "lease granted"));

        await cluster.OkAsync(token, "POST /v1/auth/logout");
        await Assert.ThrowsAsync<EndOfStreamException>(() => stream.UntilAsync(_ => false));
        await Assert.ThrowsAsync<EndOfStreamException>(() => feed.UntilAsync(_ => false));
    }

    [Theory]
    [InlineData("put a\"log\":[é", "a\"log\":[é", "")]
    [InlineData("append to a…", "a", "b")]
    [InlineData("conditional put a…", "a", "b")]
    [InlineData("delete a/…", "a/", "a0")]
    [InlineData(@"put a\x00z", "a", "b")]
    [InlineData("put a=value", "a", "b")]
    [InlineData(@"put \xff", "\0", "\0")]
    public void A_description_needs_access_to_every_key_it_could_stand_for(string text, string key, string end)
    {
        var line = JsonSerializer.SerializeToUtf8Bytes(new { log = new[] { new object[] { 7, 1, text } } });
        Assert.Equal(line, KeyRedaction.Apply(line, applied: 7, IsNeeded).ToArray());
        var hidden = Encoding.UTF8.GetString(KeyRedaction.Apply(line, applied: 7, (_, _) => false).Span);
        Assert.Matches("""^{"log":\[\[7,1,"(put|conditional put|append to|delete) \(hidden\)"]]}$""", hidden);
        Assert.Equal(hidden, Encoding.UTF8.GetString(KeyRedaction.Apply(line, applied: 6, (_, _) => true).Span));

        bool IsNeeded(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to) =>
            Encoding.UTF8.GetString(from) == key && Encoding.UTF8.GetString(to) == end;
    }

    private static bool Shows(JsonElement found, string node, string text)
    {
        Assert.DoesNotContain("payroll", found.GetRawText(), StringComparison.Ordinal);
        return found.GetProperty("n").GetString() == node
            && found.GetRawText().Contains(text, StringComparison.Ordinal);
    }
}
