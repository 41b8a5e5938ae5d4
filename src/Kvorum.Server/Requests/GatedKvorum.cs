using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Tracing;

namespace Kvorum.Server.Requests;

/// <summary>
/// Gives code in this process access to the node. Every operation goes through the <see cref="RequestGate"/>.
/// </summary>
/// <param name="gate">Returns the gate; throws while an embedded node has not started.</param>
/// <param name="isForApplication">
/// Whether calls have tracing spans, and resume through <see cref="ApplicationCalls"/>. False for the server's work.
/// </param>
internal sealed class GatedKvorum(Func<RequestGate> gate, bool isForApplication = true) : IServerKvorum
{
    public NodeStatus Status => gate().Status;

    public long Revision => Running.Revision;

    /// <summary>The timeout for calls that do not take a timeout parameter.</summary>
    public TimeSpan RequestTimeout => gate().Timeout;

    /// <summary>Handles values that would change in a JSON round trip; null except in an embedded node.</summary>
    public Lazy<Client.ChangedValuePolicy>? ChangedValues { get; init; }

    private INode Running => gate().RunningNode;

    private bool IsTraced => isForApplication && Spans.IsOn;

    public Task<CommandResult> ProposeAsync(Command command, TimeSpan timeout, CancellationToken cancellationToken) =>
        ForCaller(IsTraced
            ? LocalSpans.RunAsync(
                command.Kind.ToString(), Status, (self: this, command, timeout, cancellationToken),
                static call => call.self.SubmitAsync(call.command, call.timeout, call.cancellationToken))
            : SubmitAsync(command, timeout, cancellationToken));

    public Task<RangeResult> ReadAsync(
        RangeQuery query, Consistency consistency, TimeSpan timeout, CancellationToken cancellationToken) =>
        ForCaller(IsTraced
            ? LocalSpans.RunAsync(
                "Range", Status, (self: this, query, consistency, timeout, cancellationToken), static call =>
                    call.self.Running.ReadAsync(call.query, call.consistency, call.timeout, call.cancellationToken))
            : Running.ReadAsync(query, consistency, timeout, cancellationToken));

    public Task<CommandResult> ReadAsync(
        Txn txn, Consistency consistency, TimeSpan timeout, CancellationToken cancellationToken) =>
        ForCaller(IsTraced
            ? LocalSpans.RunAsync(
                "Txn", Status, (self: this, txn, consistency, timeout, cancellationToken), static call =>
                    call.self.Running.ReadAsync(call.txn, call.consistency, call.timeout, call.cancellationToken))
            : Running.ReadAsync(txn, consistency, timeout, cancellationToken));

    public async Task<NodeCapture> CaptureAsync(CancellationToken cancel)
    {
        await gate().ConfirmCurrentAsync(RequestTimeout, cancel).ConfigureAwait(false);
        return await Running.CaptureAsync(cancel).ConfigureAwait(false);
    }

    public Watcher Watch(WatchOptions options, Action<Watcher> onReady) =>
        Running.Watch(options, isForApplication ? ApplicationCalls.Isolate(onReady, gate().Logger) : onReady);

    public IEngineView OpenView() => Running.OpenView();

    public long LeaseSecondsLeft(long id) => Running.LeaseSecondsLeft(id);

    public Task<LeaseStatus?> FindLeaseAsync(
        long id, bool withKeys, TimeSpan timeout, CancellationToken cancellationToken) =>
        ForCaller(Running.FindLeaseAsync(id, withKeys, timeout, cancellationToken));

    public Task<IReadOnlyList<Alarm>> AlarmsAsync(TimeSpan timeout, CancellationToken cancel) =>
        Running.AlarmsAsync(timeout, cancel);

    public Task<MemberChangePlan> ChangeMembersAsync(
        MemberChange change, bool isDryRun, TimeSpan timeout, CancellationToken cancel) =>
        Running.ChangeMembersAsync(change, isDryRun, timeout, cancel);

    public Task FinalizeUpgradeAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        ForCaller(Running.FinalizeUpgradeAsync(timeout, cancellationToken));

    private Task<T> ForCaller<T>(Task<T> call) => isForApplication ? ApplicationCalls.Isolate(call) : call;

    private Task ForCaller(Task call) => isForApplication ? ApplicationCalls.Isolate(call) : call;

    /// <summary>
    /// Proposes a command. While authentication is on, a command that names no user runs as
    /// <c>AuthIdentity.Trusted</c>, because the command comes from code in this process.
    /// </summary>
    private Task<CommandResult> SubmitAsync(Command command, TimeSpan timeout, CancellationToken cancel)
    {
        return command.Identity is not null ? WriteSpans.ProposeAsync(Running, command, timeout, cancel)
            : gate().Auth.IsEnabled ? AsTrustedAsync()
            : RetryIfEnabledAsync(WriteSpans.ProposeAsync(Running, command, timeout, cancel));

        Task<CommandResult> AsTrustedAsync() =>
            WriteSpans.ProposeAsync(Running, command with { Identity = AuthIdentity.Trusted }, timeout, cancel);

        async Task<CommandResult> RetryIfEnabledAsync(Task<CommandResult> anonymous) =>
            await anonymous.ConfigureAwait(false) is { Status: not CommandStatus.UserEmpty } result
                ? result
                : await AsTrustedAsync().ConfigureAwait(false);
    }
}
