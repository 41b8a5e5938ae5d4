using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>Exposes users and roles, and keeps their commands out of a log that older builds read.</summary>
public sealed partial class KvorumNode
{
    private readonly AuthProgress _auth;

    public AuthState Auth => _recovery.Machine.Auth;

    public bool IsAuthKnown => _auth.IsKnown;

    public bool IsBlank => _auth.IsBlank;

    public AuthState? LoggedAuth => _auth.Logged;

    private bool SupportsAuth => _recovery.Machine.ClusterVersion >= ClusterVersion.Authentication;

    public Task<bool> AreLeasedKeysReadableAsync(AuthUser user, CancellationToken cancel) =>
        AskApplierAsync(machine => machine.AreLeasedKeysReadable(user), cancel);

    /// <summary>
    /// Whether the log lacks the entry that added this node, or that readmitted it after a data loss.
    /// </summary>
    /// <remarks>The identity file records a loss permanently, so only the membership shows the readmission.</remarks>
    private bool IsIncomplete(RaftNode raft) => (!_recovery.Directory.Identity.MayVote && !raft.MayVote)
        || (_options.IsJoining && !raft.Membership.Contains(raft.Node) && !raft.Membership.WasRemoved(raft.Node));

    /// <summary>
    /// Catches up and waits for a pending upgrade, then proposes the command if the cluster version supports it. This
    /// node may lag, and a new cluster raises its version just after its first election.
    /// </summary>
    private async Task<CommandResult> ProposeOnceSupportedAsync(
        Command command, ProposalTimeline? timeline, int version, string feature, TimeSpan timeout,
        CancellationToken cancel)
    {
        var start = _time.GetTimestamp();
        await ConfirmAsync(timeout, cancel).ConfigureAwait(false);
        await WaitForAsync(status => _recovery.Machine.ClusterVersion >= version || Versions.Required < version
            || status.Role is NodeRole.Stopped || _time.GetElapsedTime(start) > timeout / 2)
            .WaitAsync(cancel).ConfigureAwait(false);
        var current = Status with { ClusterVersion = _recovery.Machine.ClusterVersion };
        current.RequireClusterVersion(version, feature);
        return await ProposeAsync(command, timeline, timeout - _time.GetElapsedTime(start), cancel)
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Whether a retry may read result rows again that its session did not cache. Retries skip the permission check, so
    /// this new read needs its own.
    /// </summary>
    private bool MayRereadRows(Command command) =>
        command is not { Session: not null, Identity: { IsTrusted: false } sender } || !CommandCost.NeedsView(command)
        || Auth.FindUser(sender.User)?.Permits(command) == true;
}
