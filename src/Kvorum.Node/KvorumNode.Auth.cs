using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// The part of the node that exposes the authentication state (users and roles). It also delays proposing a command
/// until the cluster version supports that command, because members that run an older build could not decode it from
/// the log.
/// </summary>
internal sealed partial class KvorumNode
{
    public AuthState Auth => _recovery.Machine.Auth;

    public AuthState? LoggedAuth => _start.LoggedAuth;

    private bool SupportsAuth => _recovery.Machine.ClusterVersion >= ClusterVersion.Authentication;

    public Task<bool> AreLeasedKeysReadableAsync(AuthUser user, CancellationToken cancel) =>
        AskApplierAsync(machine => machine.AreLeasedKeysReadable(user), cancel);

    /// <summary>
    /// Whether the log lacks the entry that added this node, or that readmitted it after a data loss.
    /// </summary>
    /// <remarks>
    /// The identity file keeps its record of a data loss forever, so only the Raft membership shows whether the node
    /// has been readmitted since.
    /// </remarks>
    private bool IsIncomplete(RaftNode raft) => (!_recovery.Directory.Identity.MayVote && !raft.MayVote)
        || (_options.IsJoining && !raft.Membership.Contains(raft.Node) && !raft.Membership.WasRemoved(raft.Node));

    /// <summary>
    /// Proposes a command that the locally known cluster version does not support yet. It first catches up with the
    /// leader and waits for any pending upgrade, and throws if the version is still too low. The wait is needed because
    /// this node may lag, and because a new cluster raises its version just after its first election.
    /// </summary>
    private async Task<CommandResult> ProposeOnceSupportedAsync(
        Command command, ProposalTimeline? timeline, int version, string feature, TimeSpan timeout,
        CancellationToken cancel)
    {
        var start = _time.GetTimestamp();
        await _queries.CatchUpAsync(timeout, cancel).ConfigureAwait(false);
        await WaitForAsync(status => _recovery.Machine.ClusterVersion >= version || Versions.Required < version
            || status.Role is NodeRole.Stopped || _time.GetElapsedTime(start) > timeout / 2)
            .WaitAsync(cancel).ConfigureAwait(false);
        var current = Status with { ClusterVersion = _recovery.Machine.ClusterVersion };
        current.RequireClusterVersion(version, feature);
        return await ProposeAsync(command, cost: null, timeline, timeout - _time.GetElapsedTime(start), cancel)
            .ConfigureAwait(false);
    }
}
