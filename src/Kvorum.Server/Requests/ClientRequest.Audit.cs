using Kvorum.Kv;

namespace Kvorum.Server;

// What a request contributes to the audit log.
internal partial class ClientRequest
{
    private string _action = "";
    private string? _claimedUser;
    private string? _target;
    private bool _isAudited;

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
        if (!_isAudited && (_rule is Access.Root || _target is not null))
        {
            Audit(Succeeded ? "ok" : "error");
        }
    }

    private string? NameOf(ulong? node) => _gate.Status.Members.Where(member => member.Node == node)
        .Select(member => member.Address is { Name.Length: > 0 } known ? known.Name : $"{node:x}").FirstOrDefault();

    private void Audit(string result, in Need need = default, bool isRefusal = false)
    {
        _isAudited = true;
        _gate.Audit?.Add(new AuditEvent(
            _principal?.AuditName ?? _claimedUser, _caller.Address, Action, result, _target)
        {
            Key = need.Range?.Key ?? default,
            RangeEnd = need.Range?.End ?? default,
            Command = need.Command,
            IsRefusal = isRefusal,
        });
    }
}
