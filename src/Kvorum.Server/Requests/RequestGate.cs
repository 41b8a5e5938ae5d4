using Kvorum.Kv;
using Kvorum.Node;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server;

/// <summary>
/// The single entrance to the node: checks the caller, and owns the memory budget, the timeout and the request metrics.
/// Network callers enter as a <see cref="ClientRequest"/>, callers in this process as a <see cref="GatedKvorum"/>.
/// </summary>
internal sealed class RequestGate
{
    private volatile IKvorum _node;
    private volatile string? _closedBecause;

    /// <summary>What the node knew before a lab restarted it, for as long as its successor knows less.</summary>
    private volatile AuthState? _authBeforeRestart;

    public RequestGate(IKvorum node, ServerOptions options, TimeProvider time)
    {
        (_node, Timeout) = (node, options.RequestTimeout);
        (TrustsCertificates, AuditsWrites) = (options.ClientTls.DemandsCertificate, options.Auth.AuditsWrites);
        Budget = new MemoryBudget(
            options.BudgetBytes, options.AnswerBytesMax,
            TimeSpan.FromTicks(Math.Min(Timeout.Ticks, ServerLimits.MemoryWaitMax.Ticks)), time);
        Passwords = new Passwords(options.Auth.BcryptCost, time);
        Tokens = new Tokens(() => Running, options, time);
        Monitor = new AuthMonitor(this, time);
    }

    /// <summary>Asked at admission and again before each operation; null admits everyone.</summary>
    public Func<Caller, bool>? Admits { get; set; }

    /// <summary>How long an operation may wait for a leader or a quorum.</summary>
    public TimeSpan Timeout { get; }

    public MemoryBudget Budget { get; }

    public AuthState Auth => _authBeforeRestart is { } before && !_node.IsAuthKnown ? before : _node.Auth;

    /// <inheritdoc cref="IKvorum.IsAuthKnown"/>
    public bool IsAuthKnown => _node.IsAuthKnown || _authBeforeRestart is not null;

    public Passwords Passwords { get; }

    public Tokens Tokens { get; }

    public AuthMonitor Monitor { get; }

    /// <summary>The common name of a client certificate names a user.</summary>
    public bool TrustsCertificates { get; }

    public AuditLog? Audit { get; set; }

    public bool AuditsWrites { get; }

    public RequestCounters Requests { get; } = new();

    public Grpc.GrpcCounters GrpcCalls { get; } = new();

    public NodeStatus Status => _node.Status;

    public long Revision => Running.Revision;

    private IKvorum Running => _closedBecause is { } reason ? throw new NodeStoppedException(reason) : _node;

    /// <summary>Operations fail with this reason until <see cref="Open"/>; the status stays readable.</summary>
    public void Close(string reason) => _closedBecause = reason;

    public void Open(IKvorum restarted) =>
        (_authBeforeRestart, _node, _closedBecause) = (IsAuthKnown ? Auth : null, restarted, null);

    public IKvorum ForServer() => new GatedKvorum(new Caller(FrontEnd.Server), () => this);

    /// <exception cref="KvorumException">The caller is refused, or the budget is exhausted.</exception>
    public RequestMemory Admit(Caller caller, HttpContext http, MemoryUse use)
    {
        Check(caller);
        return new RequestMemory(Budget, http, use);
    }

    /// <summary>The node, for one operation.</summary>
    public IKvorum NodeFor(Caller caller)
    {
        Check(caller);
        return Running;
    }

    private void Check(Caller caller)
    {
        if (Admits?.Invoke(caller) == false)
        {
            throw new CallerRefusedException(Refusal.PermissionDenied);
        }
    }
}
