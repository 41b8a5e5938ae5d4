using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Commands;

[Collection(CommandCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class LeaseCommandTests(CommandFixture kvorum)
{
    [Fact]
    public async Task A_lease_is_granted_shown_renewed_and_revoked_with_its_keys()
    {
        var granted = await kvorum.JsonAsync(["lease", "grant", "600"]);
        var id = granted.GetProperty("lease").GetString() ?? "";
        Assert.Equal(600, granted.GetProperty("ttl_seconds").GetInt64());
        await kvorum.RunAsync(["put", "on-lease", "x", "--lease", id]);

        var shown = await kvorum.JsonAsync(["lease", "show", id]);
        Assert.Equal("on-lease", shown.GetProperty("keys")[0].GetProperty("key").GetString());
        Assert.InRange(shown.GetProperty("seconds_left").GetInt64(), 1, 600);
        Assert.Contains("on-lease", await kvorum.RunAsync(["lease", "show", id]), StringComparison.Ordinal);
        var all = await kvorum.JsonAsync(["lease", "list"]);
        Assert.Contains(id, all.EnumerateArray().Select(lease => lease.GetString()));
        Assert.Equal(id, (await kvorum.JsonAsync(["get", "on-lease"])).GetProperty("lease").GetString());

        var renewed = await kvorum.JsonAsync(["lease", "keep-alive", id, "--once"]);
        Assert.Equal(600, renewed.GetProperty("seconds_left").GetInt64());

        Assert.Equal(id, (await kvorum.JsonAsync(["lease", "revoke", id])).GetProperty("lease").GetString());
        Assert.Equal(3, (await kvorum.TryAsync(["get", "on-lease"])).Code);
        foreach (var command in (string[])["show", "revoke", "keep-alive"])
        {
            Assert.Equal(3, (await kvorum.TryAsync(["lease", command, id])).Code);
        }
    }

    [Fact]
    public async Task Keep_alive_renews_until_Ctrl_C()
    {
        // On a busy machine, a short lease can expire before the process that renews it has started.
        for (var seconds = 3; !await TryKeepAliveAsync(seconds); seconds *= 2)
        {
            Assert.True(seconds < 24, $"A lease of {seconds} s expired although it was renewed.");
        }
    }

    private async Task<bool> TryKeepAliveAsync(int seconds)
    {
        var id = await kvorum.RunAsync(["lease", "grant", $"{seconds}"]);
        using var renewing = kvorum.Start("lease", "keep-alive", id);
        await Wait.UntilAsync(
            "three renewals", Wait.Usual, () => renewing.HasExited || renewing.Output.Split('\n').Length >= 3);
        if (renewing.HasExited)
        {
            Assert.Equal(3, await renewing.WaitForExitAsync(Wait.Usual));
            return false;
        }

        renewing.Signal(KvorumProcess.CtrlC);
        Assert.Equal(0, await renewing.WaitForExitAsync(Wait.Usual));
        Assert.StartsWith($"{id}, ", renewing.Output, StringComparison.Ordinal);
        return (await kvorum.TryAsync(["lease", "show", id])).Code == 0;
    }
}
