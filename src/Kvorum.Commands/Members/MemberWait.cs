using System.Diagnostics;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server;

namespace Kvorum.Commands.Members;

/// <summary>Polls a membership change until it completes, and reports progress on stderr.</summary>
internal sealed class MemberWait(MemberCalls calls, TimeSpan limit)
{
    private const string InProgress = "the membership change is still in progress";

    /// <summary>The errors with which a leader of release 0.4 or older refuses a change while it is busy.</summary>
    private static readonly string[] BusyRefusals =
    [
        "another change of the membership is under way.", "the leader is new and has committed nothing yet.",
        "leadership is being handed over.",
    ];

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    private static readonly TimeSpan RepeatAfter = TimeSpan.FromSeconds(1);

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private TimeSpan _saidAt = TimeSpan.MinValue;
    private string _said = "";
    private ulong? _promotionIndex;

    /// <summary>Waits until the node is a voter and <paramref name="inPlaceOf"/>, if given, has been removed.</summary>
    public Task<byte[]> ForVoterAsync(string name, string? inPlaceOf, CancellationToken cancel) => ForAsync(
        async report =>
            report.Find(name) is { Kind: "voter" } voter && (inPlaceOf is null || report.Find(inPlaceOf) is null)
                ? await PendingStepAsync(report, voter, cancel).ConfigureAwait(false)
                : StateOf(report, name, inPlaceOf),
        (inPlaceOf is null ? $"{name} will be promoted" : $"{name} will replace {inPlaceOf}")
            + " once it catches up; see 'kvorum member list' for progress",
        cancel);

    /// <summary>Waits until the node has been removed.</summary>
    public Task<byte[]> ForRemovalAsync(string name, CancellationToken cancel) => ForAsync(
        report => Task.FromResult(report.Find(name) switch
        {
            null => report.ChangeInProgress is true ? InProgress : null,
            { Kind: "leaving" } => $"{name} is leaving",
            _ => $"{name} is still a member",
        }),
        $"the removal of {name} continues; see 'kvorum member list' for progress",
        cancel);

    private static string StateOf(MembersReport report, string name, string? inPlaceOf) => report.Find(name) switch
    {
        null => $"{name} is not a member",
        { IsConnected: false, Kind: not "voter" } => $"{name} is a learner, not connected: is it running?",
        { Kind: "voter" } when inPlaceOf is not null && report.Find(inPlaceOf) is { Kind: var kind } =>
            $"{name} is a voter, {inPlaceOf} is {(kind == "leaving" ? kind : "still a member")}",
        { Kind: "learner" } => $"{name} remains a learner; promote it with 'kvorum member promote {name}'",
        { EntriesBehind: { } behind } => $"{name} is a learner, {ChangeText.Number(behind)} entries behind",
        _ => $"{name} is a learner",
    };

    /// <summary>
    /// Describes what a promotion is still waiting for; null if the promotion is complete. The member list shows the
    /// node as a voter as soon as the change begins. But the promotion is complete only when the change is committed
    /// and the promoted node has stored it in its own log, which can happen after the commit.
    /// </summary>
    private async Task<string?> PendingStepAsync(MembersReport report, MemberReport voter, CancellationToken cancel)
    {
        if (report.ChangeInProgress ?? await IsLeaderBusyAsync(voter.Name, cancel).ConfigureAwait(false))
        {
            return InProgress;
        }

        _promotionIndex ??= voter.MatchIndex + voter.EntriesBehind;
        return voter is { IsConnected: true, EntriesBehind: > 0 } && voter.MatchIndex < _promotionIndex
            ? $"{voter.Name} has not stored its promotion yet"
            : null;
    }

    /// <summary>
    /// Detects a membership change in progress by attempting a dry-run removal. Releases up to 0.4 reveal such a change
    /// only by refusing another one.
    /// </summary>
    private async Task<bool> IsLeaderBusyAsync(string member, CancellationToken cancel)
    {
        try
        {
            var trial = await calls
                .ChangeAsync(HttpMethod.Delete, MemberCalls.PathOf(member), isDryRun: true, null, cancel)
                .ConfigureAwait(false);
            return NodeResponse.Read<ChangeResult>(trial).Refusal is { } refusal && BusyRefusals.Contains(refusal);
        }
        catch (Exception e) when (e is CommandFailedException or KvorumRefusedException)
        {
            Console.Error.WriteLine($"Warning: the end of the change is not confirmed: {e.Message}");
            return false;
        }
    }

    /// <param name="pendingOf">Describes the pending step, or returns null when the change is complete.</param>
    private async Task<byte[]> ForAsync(
        Func<MembersReport, Task<string?>> pendingOf, string otherwise, CancellationToken cancel)
    {
        while (true)
        {
            string state;
            try
            {
                var (report, body) = await calls.ListAsync(cancel).ConfigureAwait(false);
                if (await pendingOf(report).ConfigureAwait(false) is not { } pending)
                {
                    return body;
                }

                state = pending;
            }
            catch (KvorumUnavailableException)
            {
                state = "no endpoint is available"; // For example, during an election.
            }

            Say(state);
            if (_clock.Elapsed > limit)
            {
                throw new CommandFailedException(
                    ExitCode.Failed, $"Timed out after {limit.TotalSeconds:0.#} s ({state}): {otherwise}.");
            }

            await Task.Delay(PollInterval, cancel).ConfigureAwait(false);
        }
    }

    private void Say(string state)
    {
        if (state != _said && (_said.Length == 0 || _clock.Elapsed - _saidAt > RepeatAfter))
        {
            _said = state;
            _saidAt = _clock.Elapsed;
            Console.Error.WriteLine(state);
        }
    }
}
