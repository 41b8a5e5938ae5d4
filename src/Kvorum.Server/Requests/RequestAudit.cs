using Kvorum.Kv;
using Kvorum.Server.Auth;

namespace Kvorum.Server.Requests;

/// <summary>Writes the audit events of one request.</summary>
/// <remarks>
/// Space in the audit log's buffer is reserved before a change, because the change cannot be rejected once it is
/// applied.
/// </remarks>
internal sealed class RequestAudit(AuditLog log, bool auditsWrites, RequestAuthorizer caller)
{
    private bool _isAudited;
    private long _administrationBytes;

    /// <summary>The member that an administrative request concerns.</summary>
    public string? Target { get; set; }

    /// <summary>Reserves space in the audit log's buffer for a command's event.</summary>
    /// <returns>The reserved bytes, to pass to <c>RecordAsync</c>; 0 if such commands are not audited.</returns>
    /// <exception cref="Kvorum.Node.OverloadedException">The audit log cannot accept the event.</exception>
    public long Reserve(Command command) => Covers(command) ? Reserve(new AccessRequirement(Access.User, command)) : 0;

    /// <summary>
    /// Reserves space in the audit log's buffer for an administrative change that is not a state machine command, such
    /// as a membership change. <see cref="End"/> records the event.
    /// </summary>
    /// <exception cref="Kvorum.Node.OverloadedException">The audit log cannot accept the event.</exception>
    public void ReserveAdministration() => _administrationBytes += Reserve(default(AccessRequirement));

    public void Release(long reservedBytes) => log.Release(reservedBytes);

    public Task RecordAsync(string result, in AccessRequirement need, long reservedBytes)
    {
        _isAudited = true;
        return log.RecordAsync(EventOf(result, need), reservedBytes);
    }

    public Task RecordAsync(in CommandResult result, in AccessRequirement need, long reservedBytes)
    {
        _isAudited = true;
        var applied = result.Status is CommandStatus.Ok ? result : (CommandResult?)null;
        return log.RecordAsync(EventOf(result.Status.ToString(), need) with { Applied = applied }, reservedBytes);
    }

    /// <summary>
    /// Records a command that the server issues to undo a client's write. It reserves no buffer space, because a failed
    /// reservation would reject the command, and the client cannot retry it.
    /// </summary>
    public void RecordCleanUp(Command command)
    {
        if (Covers(command))
        {
            _ = log.RecordAsync(EventOf("clean-up", new AccessRequirement(Access.User, command)), reservedBytes: 0);
        }
    }

    public void Add(string result, in AccessRequirement need = default, bool isRefusal = false)
    {
        _isAudited = true;
        log.Add(EventOf(result, need) with { IsRefusal = isRefusal });
    }

    /// <summary>
    /// Called when the request ends. Records an administrative request that proposed no command, such as a backup or a
    /// membership change.
    /// </summary>
    public void End(bool succeeded)
    {
        if (_administrationBytes > 0)
        {
            _ = RecordAsync(succeeded ? "ok" : "error", default, Interlocked.Exchange(ref _administrationBytes, 0));
        }
        else if (!_isAudited && (caller.Rule is Access.Root || Target is not null))
        {
            Add(succeeded ? "ok" : "error");
        }
    }

    private bool Covers(Command command) => command is AuthChange or Compact or SetAlarm or SetQuota
        || (auditsWrites && command is not (LeaseRenew or Txn { IsReadOnly: true }));

    private long Reserve(in AccessRequirement need) => log.Reserve(EventOf("", need), needsFile: auditsWrites);

    private AuditEvent EventOf(string result, in AccessRequirement need) =>
        new(caller.AuditName, caller.Address, caller.Action, result, Target)
        {
            Key = need.Range?.Key ?? default,
            RangeEnd = need.Range?.End ?? default,
            Command = need.Command,
        };
}
