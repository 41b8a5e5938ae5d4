namespace Kvorum.Client.Tests;

/// <summary>'kvorum lock' and 'kvorum elect' as processes.</summary>
[Collection(ClusterCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class LockCommandTests(ClusterFixture nodes)
{
    /// <summary>Leaves an orphan in a session of its own, as a daemon's start script does.</summary>
    private const string Detach = "echo detached $(setsid sh -c 'sleep 600 > /dev/null 2>&1 & echo $!')";

    [Fact]
    public async Task A_lock_is_held_until_the_end_is_asked_for()
    {
        using var first = Start("lock", "cli/held", "--output", "json");
        await WritesAsync(first, "\"key\":\"cli/held/");
        using var impatient = Start("lock", "cli/held", "--wait", "100ms");
        Assert.Equal(1, await impatient.WaitForExitAsync(Wait.Usual));
        Assert.Equal("Timed out waiting for the lock.", impatient.Errors.Split('\n')[^1]);
        using var second = Start("lock", "cli/held", "--output", "simple");
        await QueueIsAsync("cli/held/", 2);
        await Wait.UntilAsync("the notice", Wait.Usual, () => second.Errors.Contains("Waiting for cli/held/"));
        Assert.Equal("", second.Output);

        first.Signal(KvorumProcess.CtrlC);
        Assert.Equal(0, await first.WaitForExitAsync(Wait.Usual));
        await WritesAsync(second, "cli/held/");
        second.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await second.WaitForExitAsync(Wait.Usual));
        Assert.Equal(0, await nodes.Client.CountAsync(KeyRange.Prefix("cli/held/")));
    }

    [Fact]
    public async Task A_command_runs_while_the_lock_is_held_and_its_exit_code_is_passed_on()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Needs a POSIX shell.");
        const string Script = "echo \"$KVORUM_LOCK_KEY $KVORUM_LOCK_TOKEN $1\"; exit 7";
        using var run = Start("lock", "cli/run", "--", "sh", "-c", Script, "sh", "--x");

        Assert.Equal(7, await run.WaitForExitAsync(Wait.Usual));
        Assert.Matches("^cli/run/[0-9a-f]+ [0-9]+ --x$", run.Output);
        Assert.Equal(0, await nodes.Client.CountAsync(KeyRange.Prefix("cli/run/")));
        using var missing = Start("lock", "cli/run", "--", "no-such-program");
        Assert.Equal(1, await missing.WaitForExitAsync(Wait.Usual));
        Assert.Contains("'no-such-program' could not be started", missing.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("job", "$D/path", "path")]
    [InlineData("job", "$D/missing:$D/text:$D/folder:../path", "path")]
    [InlineData("job", "$D/path:", "path")]
    [InlineData("job", ":$D/path", "current")]
    [InlineData("job", ".:$D/path", "current")]
    [InlineData("job", "$D/text", null)]
    [InlineData("./job", "$D/path", "current")]
    [InlineData("data", "$D/path", "path")]
    [InlineData("kvorum", "$D/path", "path")]
    [InlineData("./kvorum", "$D/path", "current")]
    [InlineData("sh", "$D/path", "sh")]
    public async Task A_command_is_found_as_a_shell_finds_it(string command, string path, string? expected)
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Needs a POSIX shell.");
        using var folder = new TemporaryDirectory();
        var script = $$"""
            cd "$D" && mkdir -p current path text folder/job && touch text/job current/data && ln -s /bin/sh path/sh
            for file in current/job current/kvorum path/job path/kvorum path/data; do
              printf '#!/bin/sh\necho %s\n' "${file%/*}" > $file && chmod +x $file
            done
            cd current && PATH={{path}} exec "$0" lock "cli$D" --endpoints "$1" -- {{command}} -c 'echo $0'
            """;
        using var run = KvorumProcess.Start(
            "/bin/sh", ["-c", script, KvorumProcess.Binary, nodes.Cluster.Nodes[0].ClientUrl],
            new Dictionary<string, string> { ["D"] = folder.Path });

        Assert.True(await run.WaitForExitAsync(Wait.Usual) == (expected is null ? 1 : 0), run.Errors);
        Assert.Equal(expected ?? "", run.Output);
    }

    [Theory]
    [InlineData("env", 0)]
    [InlineData("nohup", 1)]
    public async Task A_terminals_signals_leave_the_lock_and_the_command_alone(string launcher, int ignoredMask)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Needs /proc.");
        const string Script =
            "for s in HUP QUIT INT HUP; do kill -$s $PPID; done; grep SigIgn /proc/$$/status; cat; exit 7";
        using var run = KvorumProcess.Start(
            "env",
            [
                "--default-signal", launcher, KvorumProcess.Binary, "lock", $"cli/{launcher}", "--endpoints",
                nodes.Cluster.Nodes[0].ClientUrl, "--", "sh", "-c", Script,
            ],
            new Dictionary<string, string>());
        await WritesAsync(run, "SigIgn");

        Assert.Null(await new DistributedLock(nodes.Client, $"cli/{launcher}").TryAcquireAsync(TimeSpan.Zero));
        await run.FeedAsync([]);

        Assert.Equal(7, await run.WaitForExitAsync(Wait.Usual));
        Assert.EndsWith($"{ignoredMask}", run.Output, StringComparison.Ordinal);
        Assert.Equal(0, await nodes.Client.CountAsync(KeyRange.Prefix($"cli/{launcher}/")));
    }

    [Fact]
    public async Task A_lost_lock_stops_its_command_even_if_stderr_fails()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Needs /dev/full.");
        using var run = KvorumProcess.Start(
            "sh",
            [
                "-c", "exec \"$@\" 2>/dev/full", "sh", KvorumProcess.Binary, "lock", "cli/mute", "--endpoints",
                nodes.Cluster.Nodes[0].ClientUrl, "--", "sh", "-c", "trap 'echo stopped' TERM; echo runs; read line",
            ],
            new Dictionary<string, string>());
        await WritesAsync(run, "runs");

        await nodes.Client.DeleteAsync(KeyRange.Prefix("cli/mute/"));

        Assert.Equal(1, await run.WaitForExitAsync(Wait.Usual));
        Assert.Equal("runs\nstopped", run.Output);
    }

    [Fact]
    public async Task A_holder_that_was_paused_for_too_long_stops_its_command()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Needs a POSIX shell.");
        using var paused = Start(
            "lock", "cli/paused", "--ttl", "5s", "--", "sh", "-c", "trap 'echo stopped; exit' TERM; echo runs; "
                + "while :; do sleep 0.1; done");
        await WritesAsync(paused, "runs");
        var waiting = new DistributedLock(nodes.Client, "cli/paused").AcquireAsync();

        paused.Signal(KvorumProcess.SigStop);
        await using var held = await waiting.WaitAsync(Wait.Usual);
        paused.Signal(KvorumProcess.SigCont);

        Assert.Equal(1, await paused.WaitForExitAsync(Wait.Usual));
        Assert.Equal("runs\nstopped", paused.Output);
        Assert.Contains("Another client may hold it.", paused.Errors, StringComparison.Ordinal);
        Assert.False(held.Lost.IsCancellationRequested);
    }

    [Theory]
    [InlineData("lost", 1)]
    [InlineData("TERM $lock", 143)]
    [InlineData("TERM $PPID", 143)]
    [InlineData("KILL $lock", 137)]
    [InlineData("KILL $PPID", 137)]
    [InlineData("KILL 0", 137)]
    public async Task A_detached_descendant_ends_with_the_lock(string end, int exitCode)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Needs a subreaper.");
        var name = $"cli/{Guid.NewGuid()}";
        var finish = end is "lost" ? "" : $"kill -{end};";
        using var run = StartInShell("", name, $"{Detach}; {finish} exec sleep 600");
        await WritesAsync(run, "detached");
        if (end is "lost")
        {
            await nodes.Client.DeleteAsync(KeyRange.Prefix($"{name}/"));
        }

        Assert.Equal(exitCode, await run.WaitForExitAsync(Wait.Usual));
        await Wait.UntilAsync("the worker's end", Wait.Usual, () => !IsRunning(PidOf(run, "detached")));
    }

    [Theory]
    [InlineData("exit 0", "detached")]
    [InlineData("kill -TERM $lock; exec sleep 600", "bystander")]
    [InlineData("kill -KILL $lock; exec sleep 600", "bystander")]
    [InlineData("kill -KILL $PPID; exec sleep 600", "bystander")]
    public async Task A_normal_exit_kills_nothing_and_no_end_kills_a_bystander(string end, string survivor)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Needs a subreaper.");
        using var run = survivor is "detached"
            ? StartInShell("", $"cli/{Guid.NewGuid()}", $"{Detach}; {end}")
            : StartInShell("sleep 600 > /dev/null 2>&1 & echo bystander $!;", $"cli/{Guid.NewGuid()}", end);

        await run.WaitForExitAsync(Wait.Usual);

        Assert.True(IsRunning(PidOf(run, survivor)));
        using var process = System.Diagnostics.Process.GetProcessById(PidOf(run, survivor));
        process.Kill();
    }

    [Fact]
    public async Task The_command_keeps_its_process_group_and_its_exited_orphans_disappear()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Needs a subreaper.");
        using var run = StartInShell(
            "", "cli/group",
            "orphan=$(sleep 600 > /dev/null & echo $!); kill $orphan; while kill -0 $orphan; do sleep 0.1; done; "
                + "test $(cut -d ' ' -f 5 /proc/$$/stat) = $lock");

        Assert.Equal(0, await run.WaitForExitAsync(Wait.Usual));
    }

    [Fact]
    public async Task Who_listens_to_an_election_hears_who_leads()
    {
        using var listener = Start("elect", "cli/elect", "--listen");
        await WritesAsync(listener, "Nobody leads.");
        using var leader = Start("elect", "cli/elect", "host-7", "--output", "json");
        await WritesAsync(leader, "\"value\":\"host-7\"");
        await WritesAsync(listener, "): host-7");

        leader.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await leader.WaitForExitAsync(Wait.Usual));
        await Wait.UntilAsync(
            "nobody leads again", Wait.Usual,
            () => listener.Output.EndsWith("host-7\nNobody leads.", StringComparison.Ordinal));
        listener.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await listener.WaitForExitAsync(Wait.Usual));
        using var unclear = Start("elect", "cli/elect");
        Assert.Equal(2, await unclear.WaitForExitAsync(Wait.Usual));
    }

    private KvorumProcess Start(params string[] arguments) => KvorumProcess.Start(
        KvorumProcess.Binary, arguments,
        new Dictionary<string, string>
        {
            ["KVORUM_ENDPOINTS"] = string.Join(',', nodes.Cluster.Nodes.Select(node => node.ClientUrl)),
        });

    /// <summary>Runs 'lock' as the leader of a new process group. The script finds its id in $lock.</summary>
    private KvorumProcess StartInShell(string before, string name, string script) => KvorumProcess.Start(
        "setsid",
        [
            "sh", "-c", $"{before} lock=$$ exec \"$@\"", "sh", KvorumProcess.Binary, "lock", name, "--endpoints",
            nodes.Cluster.Nodes[0].ClientUrl, "--", "sh", "-c", script,
        ],
        new Dictionary<string, string>());

    private static int PidOf(KvorumProcess run, string label) => int.Parse(
        run.Output.Split('\n').Single(line => line.StartsWith(label, StringComparison.Ordinal)).Split(' ')[1],
        provider: null);

    private static bool IsRunning(int pid)
    {
        try
        {
            return !File.ReadAllText($"/proc/{pid}/stat").Contains(") Z ", StringComparison.Ordinal);
        }
        catch (IOException)
        {
            return false;
        }
    }

    private static Task WritesAsync(KvorumProcess process, string text) => Wait.UntilAsync(
        $"'{text}' on stdout", Wait.Usual, () =>
        {
            var isWritten = process.Output.Contains(text, StringComparison.Ordinal);
            Assert.False(!isWritten && process.HasExited, $"It ended without '{text}': {process.Errors}");
            return isWritten;
        });

    private Task QueueIsAsync(string prefix, long count) => Wait.UntilAsync(
        $"{count} keys below {prefix}", Wait.Usual,
        async () => await nodes.Client.CountAsync(KeyRange.Prefix(prefix)) == count);
}
