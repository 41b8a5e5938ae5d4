using System.CommandLine;
using System.Diagnostics;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server.Documents;

namespace Kvorum.Commands.Members;

/// <summary>'kvorum leader': shows the leader or transfers leadership.</summary>
internal static class LeaderCommand
{
    private const string Path = "/v1/leader";

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    public static Command Create() => new("leader", "Show or transfer leadership.") { Show(), Move() };

    private static Command Show()
    {
        var command = new Command("show", "Print the leader's name. Exits with 4 if none is known.");
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var answer = await cluster.SendAsync(RestRequest.Get(Path), cancel)
                .ConfigureAwait(false);
            MemberCalls.EnsureSuccess(answer);
            return Print(answer, parsed.Format(), leader => leader);
        });
    }

    private static Command Move()
    {
        var to = new Argument<string?>("TO")
        {
            Description = "The new leader. [default: an up-to-date voter of the highest priority]",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var command = new Command("move", "Transfer leadership without failing writes.") { to };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var answer = await MoveAsync(cluster, parsed.GetValue(to), cancel).ConfigureAwait(false);
            MemberCalls.EnsureSuccess(answer);
            var code = Print(answer, parsed.Format(), leader => $"{leader} is the leader.");
            if (NodeResponse.Read<LeaderReport>(answer.Body).Preferred is { } preferred)
            {
                Console.Error.WriteLine(
                    $"{preferred} has a higher leader priority, so leadership will move there in a few seconds if it "
                    + "is healthy. To prevent that, change --leader-priority.");
            }

            return code;
        });
    }

    private static async Task<RestResponse> MoveAsync(KvorumClient cluster, string? to, CancellationToken cancel)
    {
        // A transfer request without a target is never retried, because a retry could move the leadership a second
        // time. Note the current leader first. If the response is lost, a different leader then shows that the transfer
        // happened.
        var former = to is null ? await LeaderAsync(cluster, cancel).ConfigureAwait(false) : null;
        var request = RestRequest.Write(HttpMethod.Post, Path, new JsonObject().WithOptional("to", to));
        var clock = Stopwatch.StartNew();
        try
        {
            return await cluster.SendAsync(request with { IsSentOnce = to is null }, cancel).ConfigureAwait(false);
        }
        catch (KvorumOutcomeUnknownException)
        {
            while (await NotMovedAsync(new(cluster), former, to, cancel).ConfigureAwait(false) is { } failure)
            {
                if (clock.Elapsed >= cluster.Options.Timeout)
                {
                    throw failure;
                }

                await Task.Delay(PollInterval, cancel).ConfigureAwait(false);
            }

            return await cluster.SendAsync(RestRequest.Get(Path), cancel).ConfigureAwait(false);
        }
    }

    private static async Task<string?> LeaderAsync(KvorumClient cluster, CancellationToken cancel)
    {
        var response = await cluster.SendAsync(RestRequest.Get(Path), cancel).ConfigureAwait(false);
        return response.IsSuccess ? NodeResponse.Read<LeaderReport>(response.Body).Leader : null;
    }

    /// <summary>
    /// Checks a transfer whose outcome is unknown. Returns null if leadership has moved, or else an error that
    /// describes the current state.
    /// </summary>
    private static async Task<CommandFailedException?> NotMovedAsync(
        MemberCalls calls, string? former, string? to, CancellationToken cancel)
    {
        MembersReport report;
        try
        {
            (report, _) = await calls.ListAsync(cancel).ConfigureAwait(false);
        }
        catch (Exception e) when (e is CommandFailedException or KvorumClientException)
        {
            return new CommandFailedException(
                ExitCode.OutcomeUnknown, "No endpoint confirmed the transfer; the leader is unknown.");
        }

        if (report.Leader is { } now && (to is null ? former is not null && now != former : now == to))
        {
            return null;
        }

        var target = to is null ? null : report.Find(to);
        var behind = target?.EntriesBehind is > 0 and { } entries
            ? $"; it is {ChangeText.Number(entries)} entries behind"
            : target is { IsConnected: false } ? "; it is not connected" : "";
        var leads = report.Leader is { } leader ? $"{leader} is the leader." : "No leader is known.";
        var what = to is null ? "No node confirmed the transfer in time" : $"{to} did not take over in time{behind}";
        return new CommandFailedException(ExitCode.Failed, $"{what}. {leads}");
    }

    private static int Print(RestResponse answer, string format, Func<string, string> text)
    {
        var leader = NodeResponse.Read<LeaderReport>(answer.Body).Leader;
        if (format == OutputFormat.Json)
        {
            Console.WriteLine(ChangeText.Json(answer.Body));
        }
        else
        {
            Console.WriteLine(
                leader is null ? "No leader is known." : format == OutputFormat.Simple ? leader : text(leader));
        }

        return leader is null ? ExitCode.Unavailable : ExitCode.Done;
    }
}
