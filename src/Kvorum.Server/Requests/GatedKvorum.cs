using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>The node for a caller in this process: every operation passes the <see cref="RequestGate"/>.</summary>
/// <param name="gate">Throws while an embedded node has not started.</param>
internal sealed class GatedKvorum(Func<RequestGate> gate) : IKvorum
{
    public NodeStatus Status => gate().Status;

    public long Revision => Running.Revision;

    /// <summary>For calls that take no timeout of their own.</summary>
    public TimeSpan RequestTimeout => gate().Timeout;

    private IKvorum Running => gate().RunningNode;

    public AuthState Auth => gate().Auth;

    public bool IsAuthKnown => gate().IsAuthKnown;

    public Migration? Migration => Running.Migration;

    /// <summary>Code in this process is trusted, unless its command names a user.</summary>
    public Task<CommandResult> ProposeAsync(Command command, TimeSpan timeout, CancellationToken cancel)
    {
        return command.Identity is not null ? Running.ProposeAsync(command, timeout, cancel)
            : Auth.IsEnabled ? AsTrustedAsync()
            : RetryIfEnabledAsync(Running.ProposeAsync(command, timeout, cancel));

        Task<CommandResult> AsTrustedAsync() =>
            Running.ProposeAsync(command with { Identity = AuthIdentity.Trusted }, timeout, cancel);

        async Task<CommandResult> RetryIfEnabledAsync(Task<CommandResult> anonymous) =>
            await anonymous.ConfigureAwait(false) is { Status: not CommandStatus.UserEmpty } result
                ? result
                : await AsTrustedAsync().ConfigureAwait(false);
    }

    public Task<bool> AreLeasedKeysReadableAsync(AuthUser user, CancellationToken cancel) =>
        Running.AreLeasedKeysReadableAsync(user, cancel);

    public Task<RangeResult> ReadAsync(
        RangeQuery query, Consistency consistency, TimeSpan timeout, CancellationToken cancel) =>
        Running.ReadAsync(query, consistency, timeout, cancel);

    public Task<CommandResult> ReadAsync(
        Txn txn, Consistency consistency, TimeSpan timeout, CancellationToken cancel) =>
        Running.ReadAsync(txn, consistency, timeout, cancel);

    public Task<HashResult> HashAsync(HashQuery query, CancellationToken cancel) => Running.HashAsync(query, cancel);

    public Task<NodeCapture> CaptureAsync(CancellationToken cancel) => Running.CaptureAsync(cancel);

    public Watcher Watch(WatchOptions options, Action<Watcher> onReady) => Running.Watch(options, onReady);

    public KeyValue? ReadBefore(ReadOnlyMemory<byte> key, long revision) => Running.ReadBefore(key, revision);

    public IEngineView OpenView() => Running.OpenView();

    public long LeaseSecondsLeft(long id) => Running.LeaseSecondsLeft(id);

    public Task<LeaseStatus?> FindLeaseAsync(long id, bool withKeys, TimeSpan timeout, CancellationToken cancel) =>
        Running.FindLeaseAsync(id, withKeys, timeout, cancel);

    public Task<IReadOnlyList<long>> LeasesAsync(TimeSpan timeout, CancellationToken cancel) =>
        Running.LeasesAsync(timeout, cancel);

    public Task<IReadOnlyList<Alarm>> AlarmsAsync(TimeSpan timeout, CancellationToken cancel) =>
        Running.AlarmsAsync(timeout, cancel);

    public Task<MemberChangePlan> ChangeMembersAsync(
        MemberChange change, bool isDryRun, TimeSpan timeout, CancellationToken cancel) =>
        Running.ChangeMembersAsync(change, isDryRun, timeout, cancel);

    public Task TransferLeadershipAsync(ulong? to, TimeSpan timeout, CancellationToken cancel) =>
        Running.TransferLeadershipAsync(to, timeout, cancel);

    public Task FinalizeUpgradeAsync(TimeSpan timeout, CancellationToken cancel) =>
        Running.FinalizeUpgradeAsync(timeout, cancel);
}
