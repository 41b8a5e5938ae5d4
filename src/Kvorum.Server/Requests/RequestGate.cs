using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Load;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Requests;

/// <summary>
/// The entry point for all requests to the node. It owns the credential checks, memory budget, timeout and request
/// metrics. Network callers use it through a <see cref="ClientRequest"/>, and callers in this process through a
/// <see cref="GatedKvorum"/>.
/// </summary>
internal sealed class RequestGate
{
    private static readonly TimeSpan BriefCatchUpMax = TimeSpan.FromSeconds(1);

    public static readonly RangeQuery AnyKey = new(new byte[] { 0 }, default) { CountOnly = true };

    private readonly bool _requiresAuth;
    private volatile INode _node;
    private volatile NodeMetrics _metrics;
    private volatile Task _warmedUp;
    private volatile string? _closedBecause;
    private volatile bool _isSuspended;
    private volatile bool _hasRival;
    private volatile bool _hasFormerBackups;
    private volatile bool _hasDiverged;
    private volatile bool _awaitsAuth;
    private long _startedAt;

    /// <summary>
    /// The users and roles from before the fault-injection lab restarted the node. They are used until the restarted
    /// node knows the current ones.
    /// </summary>
    private volatile AuthState? _authBeforeRestart;

    /// <param name="logger">Logs slow requests, waits, refusals and logins with an empty password.</param>
    public RequestGate(
        INode node, NodeMetrics metrics, ServerOptions options, Recording recording, AuditLog? audit, ILogger logger,
        TimeProvider time)
    {
        _node = node;
        _warmedUp = node.WaitForAsync(status => status.Phase is StartPhase.Warm);
        _metrics = metrics;
        Audit = audit;
        Timeout = options.RequestTimeout;
        DetachedAfter = 5 * TimeSpan.FromSeconds(Math.Max(1, options.ElectionTimeout.TotalSeconds));
        _startedAt = time.GetTimestamp();
        TrustsCertificates = options.ClientTls.DemandsCertificate;
        AuditsWrites = options.Auth.AuditsWrites;
        _requiresAuth = options.Auth.IsRequired;
        _awaitsAuth = options.Auth.IsAwaited;
        Tenants = new TenantLedger(() => Auth, time);
        Logger = logger;
        Shortages = new Shortages(logger, time);
        Budget = new MemoryBudget(options.BudgetBytes, options.AnswerBytesMax, Timeout, Tenants, Shortages, time);
        node.ReportWaitsTo(Shortages.CountWait);
        Limits = RequestLimits.Of(options);
        TtlSecondsMin = Math.Max(1, (long)Math.Ceiling(1.5m * (decimal)options.ElectionTimeout.TotalSeconds));
        Passwords = new Passwords(options.Auth.BcryptCost, logger, time);
        Tokens = new Tokens(() => InspectedNode, () => Status.ClusterId, options, time);
        Monitor = new AuthMonitor(this, time);
        SlowRequests = new SlowRequestLog(this, options.ElectionTimeout, logger, time);
        LostWrites = new LostWrites(() => Status, options.ElectionTimeout, time);
        Timer = new RequestTimer(recording);
    }

    /// <summary>How long an operation may wait for a leader or a quorum.</summary>
    public TimeSpan Timeout { get; }

    public MemoryBudget Budget { get; }

    public TenantLedger Tenants { get; }

    public Shortages Shortages { get; }

    public RequestLimits Limits { get; }

    /// <summary>The minimum lease TTL: one and a half election timeouts, rounded up to whole seconds.</summary>
    public long TtlSecondsMin { get; }

    public AuthState Auth => _authBeforeRestart is { } before && !_node.StartState.IsAuthKnown ? before : _node.Auth;

    public ILogger Logger { get; }

    /// <summary>The node's start state, with the phases that only the server knows of.</summary>
    public StartState StartState
    {
        get
        {
            var own = _node.StartState;
            return new(PhaseOf(own.Phase), own.Data, own.IsAuthKnown || _authBeforeRestart is not null);
        }
    }

    /// <summary>That field of <see cref="StartState"/> alone, which every request reads.</summary>
    public bool IsAuthKnown => _node.StartState.IsAuthKnown || _authBeforeRestart is not null;

    /// <inheritdoc cref="INode.LoggedAuth"/>
    public AuthState? LoggedAuth => IsAuthKnown ? Auth : _node.LoggedAuth;

    /// <summary>Whether the node is configured to refuse clients while authentication is off.</summary>
    public bool AwaitsAuth => _requiresAuth || _awaitsAuth;

    /// <summary>
    /// Whether the node is refusing clients because it is waiting for authentication to be enabled for the first time.
    /// </summary>
    public bool AwaitsFirstAuth => _awaitsAuth && !Auth.IsEnabled;

    public Passwords Passwords { get; }

    public Tokens Tokens { get; }

    public AuthMonitor Monitor { get; }

    /// <summary>Whether the common name of a client certificate is accepted as the user name.</summary>
    public bool TrustsCertificates { get; }

    public AuditLog? Audit { get; }

    public bool AuditsWrites { get; }

    public SlowRequestLog SlowRequests { get; }

    public LostWrites LostWrites { get; }

    public RequestTimer Timer { get; }

    public RequestCounters Requests { get; } = new();

    public GrpcCounters GrpcCalls { get; } = new();

    public NodeStatus Status => _node.Status;

    /// <summary>The node's metrics. They are reset when the fault-injection lab restarts the node.</summary>
    public NodeMetrics Metrics => _metrics;

    public Migration? Migration => _node.Migration;

    public QuotaState Quotas => _node.Quotas;

    public IReadOnlyList<Holder> Holders => _node.Holders;

    public long Revision => InspectedNode.Revision;

    /// <summary>Whether this node has applied no write to a key. An empty store begins at revision 1.</summary>
    public bool IsUnwritten => _node.Revision <= 1;

    /// <summary>The node, even while the gate is closed or suspended.</summary>
    public INode LocalNode => _node;

    public Withdrawal Withdrawal => _hasDiverged ? Withdrawal.Diverged
        : _hasFormerBackups && IsUnwritten ? Withdrawal.DataLost
        : Withdrawal.None;

    /// <summary>The failure of a request for data while the node is withdrawn; otherwise null.</summary>
    public WithdrawnException? DataRefusal => Withdrawal is not Withdrawal.None and var cause ? new(cause) : null;

    /// <summary>How long after its start a node that is not warm begins to send clients on.</summary>
    public TimeSpan DetachedAfter { get; }

    /// <summary>
    /// Whether a write that is in the node would wait for it to become warm. A slow replay fails no such write,
    /// but every other impairment does.
    /// </summary>
    public bool IsWarmingUp => StartState.Phase is not (StartPhase.Warm or StartPhase.Paused or StartPhase.Withdrawn)
        && Status is { Impairment: Impairment.None or Impairment.ApplyStalled, Role: not NodeRole.Stopped }
        && _closedBecause is null;

    /// <summary>Completes when the node is warm.</summary>
    public Task WarmedUp => _warmedUp;

    /// <summary>The node, for operations on its data.</summary>
    public INode RunningNode
    {
        get
        {
            var node = InspectedNode;
            return DataRefusal is { } refusal ? throw refusal : node;
        }
    }

    /// <summary>The node, for what a withdrawn node still serves: its status, hashes, and logins for those.</summary>
    public INode InspectedNode => _closedBecause is { } reason ? throw new NodeStoppedException(reason)
        : _isSuspended ? throw new NoLeaderException()
        : _node;

    /// <summary>
    /// Makes operations fail with this reason until <see cref="Open"/> is called. The status stays readable.
    /// </summary>
    public void Close(string reason) => _closedBecause = reason;

    /// <summary>
    /// Suspends or resumes serving. While suspended, operations fail as if there were no leader, so clients retry.
    /// </summary>
    public void Suspend(bool isSuspended) => _isSuspended = isSuspended;

    /// <summary>Records whether another cluster has a leader in the place of this node's cluster.</summary>
    public void SetRival(bool exists) => _hasRival = exists;

    /// <summary>Records whether backups show that an empty store must not be served.</summary>
    public void SetFormerBackups(bool exist) => _hasFormerBackups = exist;

    public void SetDiverged(bool hasDiverged) => _hasDiverged = hasDiverged;

    public void Open(KvorumNode restarted)
    {
        restarted.ReportWaitsTo(Shortages.CountWait);
        var metrics = restarted.Metrics;
        var auth = IsAuthKnown ? Auth : null;
        _metrics = metrics;
        _authBeforeRestart = auth;
        Volatile.Write(ref _startedAt, Budget.Time.GetTimestamp());
        _warmedUp = restarted.WaitForAsync(status => status.Phase is StartPhase.Warm);
        _node = restarted;
        _closedBecause = null;
    }

    public void OnAuthEnabled() => _awaitsAuth = false;

    /// <summary>Waits until this node has applied every change acknowledged anywhere (thesis §6.4).</summary>
    public Task CatchUpAsync(Consistency consistency, IRequestDeadline deadline) =>
        InspectedNode.ReadAsync(AnyKey, consistency, deadline.Remaining, deadline.Cancel);

    /// <summary>Like a linearizable <see cref="CatchUpAsync"/>, but also succeeds under the CORRUPT alarm.</summary>
    public Task ConfirmCurrentAsync(TimeSpan timeout, CancellationToken cancel) =>
        InspectedNode.AlarmsAsync(timeout, cancel);

    /// <summary>Tries for up to a second to catch up with the leader, and returns normally if that fails.</summary>
    public async Task TryCatchUpAsync(IRequestDeadline deadline)
    {
        try
        {
            await InspectedNode.ReadAsync(AnyKey, Consistency.Linearizable, BriefCatchUpMax, deadline.Cancel)
                .ConfigureAwait(false);
        }
        catch (KvorumException)
        {
            // The request continues with this node's possibly outdated state.
        }
    }

    public IServerKvorum ForServer() => new GatedKvorum(() => this, isForApplication: false);

    private StartPhase PhaseOf(StartPhase own) => own switch
    {
        _ when _isSuspended => StartPhase.Paused,
        _ when Withdrawal is not Withdrawal.None => StartPhase.Withdrawn,
        StartPhase.Warm => own,
        StartPhase.Starting when _hasRival => StartPhase.BesideRival,
        _ when Budget.Time.GetElapsedTime(Volatile.Read(ref _startedAt)) < DetachedAfter => own,
        StartPhase.Starting => StartPhase.NoLeader,
        StartPhase.HeardLeader => StartPhase.OnlyHeartbeats,
        _ => StartPhase.StillCatchingUp,
    };
}
