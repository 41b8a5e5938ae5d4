using Kvorum.Embedding.Tests.Running;
using Kvorum.Node;
using Kvorum.Server;
using Kvorum.Server.Hosting.Embedding;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Kvorum.Embedding.Tests;

/// <summary>Several programs, one cluster.</summary>
public sealed class EmbeddedClusterTests
{
    [Fact]
    public async Task Three_programs_agree_and_two_go_on_when_the_leader_is_stopped_until_it_comes_back()
    {
        await using var programs = new ProgramSet(3);
        await programs.StartAllAsync();
        await programs.Kvorum(1).PutTextAsync("colour", "red", Until.Cancel);
        Assert.Equal("red", await programs.Kvorum(2).GetTextAsync("colour", Until.Cancel));
        Assert.Equal("red", await programs.Kvorum(3).GetTextAsync("colour", Until.Cancel));

        var leader = await programs.LeaderAsync();
        var term = programs.Kvorum(leader).Status.Term;
        await programs.StopAsync(leader);
        await programs.LeaderAsync();
        var other = programs.Running.First();
        await programs.Kvorum(other).PutTextAsync("colour", "blue", Until.Cancel);
        Assert.Equal(term + 1, programs.Kvorum(other).Status.Term); // Handed over: nobody had to campaign twice.

        await programs.StartAsync(leader);
        Assert.Equal("blue", await programs.Kvorum(leader).GetTextAsync("colour", Until.Cancel));
    }

    [Fact]
    public async Task A_program_joins_a_cluster_through_the_prefix_of_another_one()
    {
        await using var programs = new ProgramSet(2);
        await programs.StartAsync(
            1, options => options.Members.Remove("p2"), app => app.MapKvorum("/admin/store").AllowAnonymous());
        await programs.Kvorum(1).PutTextAsync("colour", "red", Until.Cancel);

        await programs.StartAsync(2, options =>
        {
            options.PeerUrl = programs.PeerUrl(2);
            options.Members.Clear();
            options.JoinUrls.Add(new Uri($"{programs.App(1).Urls.First()}/admin/store"));
        });

        await Until.TrueAsync("the new program votes", () => programs.Kvorum(1).Status.Members.Count(
            member => member.IsVoter) == 2);
        Assert.Equal("red", await programs.Kvorum(2).GetTextAsync("colour", Until.Cancel));
    }

    [Fact]
    public async Task A_node_removed_from_its_cluster_is_unhealthy_and_its_program_goes_on()
    {
        await using var programs = new ProgramSet(3);
        await programs.StartAllAsync();
        var leader = await programs.LeaderAsync();
        var gone = (leader % 3) + 1;
        var kvorum = programs.Kvorum(gone);
        Assert.Equal(HealthStatus.Healthy, await HealthAsync(programs, gone));

        var removal = new MemberChange(MemberChangeKind.Remove, kvorum.Status.Node, New: null);
        await programs.Kvorum(leader).ChangeMembersAsync(removal, isDryRun: false, Until.Patience, Until.Cancel);

        await Until.TrueAsync(
            "the removed node is unhealthy",
            async () => await HealthAsync(programs, gone) is HealthStatus.Unhealthy);
        var error = await Assert.ThrowsAsync<NodeStoppedException>(
            () => kvorum.GetTextAsync("colour", Until.Cancel));
        Assert.Contains("removed from its cluster", error.Message, StringComparison.Ordinal);
        Assert.Equal(503, (await programs.GetAsync(gone, "/kvorum/livez")).Status);
        Assert.Equal(503, (await programs.GetAsync(gone, "/kvorum/v1/kv/colour")).Status);
        Assert.Equal(404, (await programs.GetAsync(gone, "/of-the-program")).Status);
    }

    [Fact]
    public async Task The_gate_tells_the_application_from_its_http_clients()
    {
        await using var programs = new ProgramSet(1);
        await programs.StartAsync(1);
        var kvorum = programs.Kvorum(1);
        foreach (var (call, body) in ((string, string)[])[
            ("user/add", """{"name":"root","options":{"no_password":true}}"""),
            ("user/grant", """{"user":"root","role":"root"}"""), ("enable", "{}")])
        {
            Assert.Equal(200, (await programs.SendAsync(HttpMethod.Post, 1, $"/kvorum/v3/auth/{call}", body)).Status);
        }

        await kvorum.PutTextAsync("colour", "red", Until.Cancel);

        Assert.Equal(401, (await programs.GetAsync(1, "/kvorum/v1/kv/colour")).Status);
        Assert.Equal("red", await kvorum.GetTextAsync("colour", Until.Cancel));
    }

    [Fact]
    public async Task A_node_without_the_others_is_degraded_and_its_calls_fail_in_time()
    {
        await using var programs = new ProgramSet(3);
        await programs.StartAsync(1, options => options.RequestTimeout = TimeSpan.FromMilliseconds(300));

        Assert.Equal(TimeSpan.FromMilliseconds(300), KeyCalls.TimeoutOf(programs.Kvorum(1)));
        Assert.Equal(HealthStatus.Degraded, await HealthAsync(programs, 1));
        await Assert.ThrowsAsync<NoLeaderException>(
            () => programs.Kvorum(1).PutTextAsync("colour", "red", Until.Cancel));
        await Assert.ThrowsAsync<ReadTimeoutException>(
            () => programs.Kvorum(1).GetTextAsync("colour", Until.Cancel));
        Assert.Null(await programs.Kvorum(1).GetTextAsync("colour", Consistency.Local, Until.Cancel));
    }

    private static async Task<HealthStatus> HealthAsync(ProgramSet programs, int program) =>
        (await programs.App(program).Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(Until.Cancel))
            .Entries["kvorum"].Status;
}
