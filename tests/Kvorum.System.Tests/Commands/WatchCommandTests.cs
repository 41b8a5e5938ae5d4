using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Commands;

[Collection(CommandCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class WatchCommandTests(CommandFixture kvorum)
{
    [Fact]
    public async Task Each_change_is_a_line_until_Ctrl_C()
    {
        await kvorum.RunAsync(["put", "watched/a", "before"]);
        using var watch = kvorum.Start("watch", "watched/", "--prefix", "--previous", "--output", "json");
        await Wait.UntilAsync(
            "the watch", Wait.Usual, () => watch.Errors.Contains("Watching", StringComparison.Ordinal));
        var revision = (await kvorum.JsonAsync(["put", "watched/a", "after"])).GetProperty("revision").GetInt64();
        await kvorum.RunAsync(["put", "elsewhere", "x"]);
        await kvorum.RunAsync(["del", "watched/a"]);
        await Wait.UntilAsync("two lines", Wait.Usual, () => watch.Output.Split('\n').Length == 2);

        watch.Signal(KvorumProcess.CtrlC);
        Assert.Equal(0, await watch.WaitForExitAsync(Wait.Usual));
        var lines = watch.Output.Split('\n').Select(CommandFixture.Parse).ToArray();
        Assert.Equal(["put", "delete"], lines.Select(line => line.GetProperty("type").GetString()));
        Assert.Equal([revision, revision + 2], lines.Select(line => line.GetProperty("revision").GetInt64()));
        Assert.Equal("after", lines[0].GetProperty("value").GetString());
        Assert.Equal("before", lines[0].GetProperty("previous").GetProperty("value").GetString());
    }

    [Fact]
    public async Task Old_changes_are_told_from_a_revision_on_and_the_end_of_a_pipe_ends_it()
    {
        var first = (await kvorum.JsonAsync(["put", "past", "1"])).GetProperty("revision").GetInt64();
        await kvorum.RunAsync(["put", "past", "2"]);
        await kvorum.RunAsync(["put", "past", "3"]);
        var command = $"'{KvorumProcess.Binary}' watch past --from {first + 1} --endpoints {kvorum.Endpoint} | head -1";
        using var shell = KvorumProcess.Start("bash", ["-c", command], new Dictionary<string, string>());
        Assert.Equal(0, await shell.WaitForExitAsync(Wait.Usual));
        Assert.Equal($"{first + 1}, put, past, 2", shell.Output);
    }

    [Fact]
    public async Task What_nobody_can_tell_any_more_ends_it_with_code_1()
    {
        await kvorum.RunAsync(["put", "gone", "1"]);
        var revision = (await kvorum.JsonAsync(["put", "gone", "2"])).GetProperty("revision").GetInt64();
        await kvorum.RunAsync(["compact", $"{revision}"]);
        var (code, _, errors) = await kvorum.TryAsync(["watch", "gone", "--from", "2"]);
        Assert.Equal(1, code);
        Assert.Contains($"the oldest is {revision}", errors, StringComparison.Ordinal);
    }
}
