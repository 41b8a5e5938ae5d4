using System.Collections.Concurrent;
using System.Net;
using Kvorum.Client;
using Kvorum.Commands.Members;
using Kvorum.Server.Documents;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Commands.Tests;

/// <summary>A scripted leader gives the responses in order, and a wait must use exactly those.</summary>
public sealed class MemberWaitTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public Task A_finished_promotion_takes_one_request() => PromoteAsync(List(false));

    [Fact]
    public Task A_promotion_lasts_while_the_change_is_in_progress() => PromoteAsync(List(true), List(false));

    [Fact]
    public Task The_new_voter_must_store_its_promotion_but_not_later_writes() => PromoteAsync(
        List(false, match: 7, behind: 2), List(false, match: 8, behind: 5), List(false, match: 9, behind: 9));

    [Fact]
    public Task A_new_voter_that_has_failed_is_not_awaited() =>
        PromoteAsync(List(false, behind: 2, isConnected: false));

    [Fact]
    public Task A_follower_that_knows_no_lag_ends_the_wait() => PromoteAsync(List(false, match: null, behind: null));

    [Fact]
    public Task A_removal_lasts_only_while_a_change_is_reported() =>
        RunAsync(wait => wait.ForRemovalAsync("gone", Cancel), Wait.Usual, List(true), List(false));

    [Fact]
    public async Task A_change_that_does_not_end_times_out_with_its_state()
    {
        var error = await Assert.ThrowsAsync<CommandFailedException>(
            () => RunAsync(wait => wait.ForVoterAsync("n2", null, Cancel), TimeSpan.Zero, List(true)));
        Assert.Contains("still in progress", error.Message, StringComparison.Ordinal);
    }

    private static MembersReport List(bool isChanging, ulong? match = 9, ulong? behind = 0, bool isConnected = true) =>
        new("c1", "n1", "n1", 1, 2, 0,
            [new("n2", "02", "voter", false, null, [], isConnected, true, MatchIndex: match, EntriesBehind: behind)],
            ChangeInProgress: isChanging);

    private static Task PromoteAsync(params MembersReport[] responses) =>
        RunAsync(wait => wait.ForVoterAsync("n2", null, Cancel), Wait.Usual, responses);

    private static async Task RunAsync(Func<MemberWait, Task> wait, TimeSpan limit, params MembersReport[] responses)
    {
        var requests = new ConcurrentQueue<string>();
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        await using var leader = builder.Build();
        leader.Run(http =>
        {
            requests.Enqueue($"{http.Request.Method} {http.Request.Path}{http.Request.QueryString}");
            return http.Response.WriteAsync(ServerJson.ToObject(responses[requests.Count - 1]).ToJsonString());
        });
        await leader.StartAsync(Cancel);
        using var client = new KvorumClient(KvorumClientOptions.Parse($"{leader.Urls.Single()};Timeout=120s"));

        await wait(new MemberWait(new(client), limit));

        Assert.Equal(responses.Select(_ => "GET /v1/members"), requests);
    }
}
