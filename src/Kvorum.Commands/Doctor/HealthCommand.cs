using System.CommandLine;
using System.Diagnostics;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Serve;

namespace Kvorum.Commands.Doctor;

/// <summary>'kvorum health': a readiness or liveness probe for container engines and scripts.</summary>
internal static class HealthCommand
{
    private const string FailedCheck = "[-]";
    private const string Reason = " failed: ";

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    public static Command Create()
    {
        var live = new Option<bool>("--live")
        {
            Description = "Check liveness only, which needs no quorum.",
        };
        var command = new Command(
            "health",
            "Check each endpoint's readiness. Exits with 1 if any is not ready, 4 if none responds.") { live };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var timeout = cluster.Options.Timeout;
            var path = parsed.GetValue(live) ? "/livez" : "/readyz";
            var waits = parsed.GetValue<string?>("--timeout") is not null;
            var states = await Task.WhenAll(cluster.Options.Endpoints.Select(endpoint => waits
                ? WaitAsync(cluster, endpoint, path, timeout, cancel)
                : AskAsync(cluster, endpoint, path, timeout, cancel))).ConfigureAwait(false);
            Print(parsed.Format(), states);
            ErrorText.SuggestIfAllRefused(states.Select(state => state.Causes));
            return states.All(state => state.Failure is null) ? ExitCode.Done
                : states.Any(state => state.HasAnswered) ? ExitCode.Failed : ExitCode.Unavailable;
        });
    }

    private static async Task<State> WaitAsync(
        KvorumClient cluster, Uri endpoint, string path, TimeSpan timeout, CancellationToken cancel)
    {
        var clock = Stopwatch.StartNew();
        var state = await AskAsync(cluster, endpoint, path, timeout, cancel).ConfigureAwait(false);
        while (state.Failure is not null)
        {
            var left = timeout - clock.Elapsed - Pause;
            if (left <= Pause)
            {
                break;
            }

            await Task.Delay(Pause, cancel).ConfigureAwait(false);
            var next = await AskAsync(cluster, endpoint, path, left, cancel).ConfigureAwait(false);

            // If the deadline cut this attempt short, keep the previous attempt's result, which says more than a
            // timeout.
            state = next.HasAnswered || clock.Elapsed < timeout - Pause ? next : state;
        }

        return state;
    }

    private static async Task<State> AskAsync(
        KvorumClient cluster, Uri endpoint, string path, TimeSpan timeout, CancellationToken cancel)
    {
        var call = RestRequest.Get($"{path}?verbose");
        var attempt = await cluster.SendToAsync(endpoint, call, timeout, cancel).ConfigureAwait(false);
        return attempt.Response switch
        {
            { IsSuccess: true } => new State(endpoint, HasAnswered: true, Failure: null),
            { } refused => new State(endpoint, HasAnswered: true, FailuresOf(refused), attempt.Causes),
            null => new State(endpoint, HasAnswered: false, attempt.Problem, attempt.Causes),
        };
    }

    /// <summary>
    /// Extracts the reasons of the failed checks, or returns the whole error if the response lists none.
    /// </summary>
    private static string FailuresOf(RestResponse response)
    {
        var failed = response.Text.Split('\n')
            .Where(line => line.StartsWith(FailedCheck, StringComparison.Ordinal) && line.Contains(Reason))
            .Select(line => line[(line.IndexOf(Reason, StringComparison.Ordinal) + Reason.Length)..])
            .ToArray();
        return failed.Length > 0 ? string.Join("; ", failed) : response.Error;
    }

    private static void Print(string format, State[] states)
    {
        if (format == OutputFormat.Json)
        {
            Console.WriteLine(Json(states));
            return;
        }

        var separator = format == OutputFormat.Simple ? ", " : ": ";
        foreach (var state in states)
        {
            Console.WriteLine($"{ServeSettings.UrlText(state.Endpoint)}{separator}{state.Failure ?? "ok"}");
        }
    }

    private static string Json(State[] states) => OutputFormat.Document(states.Select(state => new JsonObject
    {
        ["endpoint"] = ServeSettings.UrlText(state.Endpoint),
        ["is_healthy"] = state.Failure is null,
        ["reason"] = state.Failure,
    }).ToJson());

    /// <param name="Failure">The reason for the failure; null if the endpoint is healthy.</param>
    private sealed record State(Uri Endpoint, bool HasAnswered, string? Failure, FailureCauses Causes = default);
}
