using Kvorum.Kv;

namespace Kvorum.Server;

// What a request contributes to the audit log.
internal partial class ClientRequest
{
    private string _action = "";
    private string? _claimedUser;
    private string? _target;
    private bool _isAudited;

    /// <summary>The room reserved for a change that is no command.</summary>
    private long _administrationBytes;

    /// <summary>Set by the front end once the request has ended without an error.</summary>
    public bool Succeeded { get; set; }

    private string Action => _caller.FrontEnd is FrontEnd.Http ? $"{_method} {_action}" : _action;

    /// <summary>Records a refusal and returns its exception.</summary>
    public CallerRefusedException Refuse(Refusal refusal, in Need need = default)
    {
        Audit(refusal.ToString(), need, isRefusal: true);
        return new CallerRefusedException(refusal);
    }

    private bool IsAudited(Command command) => _gate.Audit is not null
        && (command is AuthChange or Compact or SetAlarm
            || (_gate.AuditsWrites && command is not (LeaseRenew or Txn { IsReadOnly: true })));

    /// <summary>Administration without a command of its own, such as a backup or a membership change.</summary>
    private void AuditAdministration()
    {
        if (_administrationBytes > 0)
        {
            _ = RecordAsync(Succeeded ? "ok" : "error", default, Interlocked.Exchange(ref _administrationBytes, 0));
        }
        else if (!_isAudited && (_rule is Access.Root || _target is not null))
        {
            Audit(Succeeded ? "ok" : "error");
        }
    }

    private string? NameOf(ulong? node) => _gate.Status.Members.Where(member => member.Node == node)
        .Select(member => member.Address is { Name.Length: > 0 } known ? known.Name : $"{node:x}").FirstOrDefault();

    /// <summary>Comes before a change, which can be refused only then.</summary>
    /// <returns>The bytes for <see cref="RecordAsync"/>; 0 without an audit log.</returns>
    /// <exception cref="Kvorum.Node.OverloadedException">The change could not be recorded.</exception>
    private long ReserveAudit(in Need need = default) =>
        _gate.Audit?.Reserve(EventOf("", need), needsFile: _gate.AuditsWrites) ?? 0;

    /// <summary>Does nothing without a reservation.</summary>
    private Task RecordAsync(string result, in Need need, long reservedBytes)
    {
        _isAudited |= reservedBytes > 0;
        return reservedBytes > 0 && _gate.Audit is { } log
            ? log.RecordAsync(EventOf(result, need), reservedBytes)
            : Task.CompletedTask;
    }

    private void Audit(string result, in Need need = default, bool isRefusal = false)
    {
        _isAudited = true;
        _gate.Audit?.Add(EventOf(result, need) with { IsRefusal = isRefusal });
    }

    private AuditEvent EventOf(string result, in Need need) =>
        new(_principal?.AuditName ?? _claimedUser, _caller.Address, Action, result, _target)
        {
            Key = need.Range?.Key ?? default,
            RangeEnd = need.Range?.End ?? default,
            Command = need.Command,
        };
}
