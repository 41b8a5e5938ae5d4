using System.Diagnostics;
using Kvorum.Client;
using Kvorum.Server.Documents;

namespace Kvorum.Commands.Members;

/// <summary>Polls a membership change until it completes, and reports progress on stderr.</summary>
internal sealed class MemberWait(MemberCalls calls, TimeSpan limit)
{
    private const string InProgress = "the membership change is still in progress";

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    private static readonly TimeSpan RepeatAfter = TimeSpan.FromSeconds(1);

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private TimeSpan _saidAt = TimeSpan.MinValue;
    private string _said = "";
    private ulong? _promotionIndex;

    /// <summary>Waits until the node is a voter and <paramref name="inPlaceOf"/>, if given, has been removed.</summary>
    public Task<byte[]> ForVoterAsync(string name, string? inPlaceOf, CancellationToken cancel) => ForAsync(
        report =>
            report.Find(name) is { Kind: "voter" } voter && (inPlaceOf is null || report.Find(inPlaceOf) is null)
                ? PendingStep(report, voter)
                : StateOf(report, name, inPlaceOf),
        (inPlaceOf is null ? $"{name} will be promoted" : $"{name} will replace {inPlaceOf}")
            + " once it catches up; see 'kvorum member list' for progress",
        cancel);

    /// <summary>Waits until the node has been removed.</summary>
    public Task<byte[]> ForRemovalAsync(string name, CancellationToken cancel) => ForAsync(
        report => report.Find(name) switch
        {
            null => report.ChangeInProgress ? InProgress : null,
            { Kind: "leaving" } => $"{name} is leaving",
            _ => $"{name} is still a member",
        },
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
    private string? PendingStep(MembersReport report, MemberReport voter)
    {
        if (report.ChangeInProgress)
        {
            return InProgress;
        }

        _promotionIndex ??= voter.MatchIndex + voter.EntriesBehind;
        return voter is { IsConnected: true, EntriesBehind: > 0 } && voter.MatchIndex < _promotionIndex
            ? $"{voter.Name} has not stored its promotion yet"
            : null;
    }

    /// <param name="pendingOf">Describes the pending step, or returns null when the change is complete.</param>
    private async Task<byte[]> ForAsync(
        Func<MembersReport, string?> pendingOf, string otherwise, CancellationToken cancel)
    {
        while (true)
        {
            string state;
            try
            {
                var (report, body) = await calls.ListAsync(cancel).ConfigureAwait(false);
                if (pendingOf(report) is not { } pending)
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
