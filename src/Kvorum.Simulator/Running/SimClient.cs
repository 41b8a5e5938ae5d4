using Kvorum.Client;
using Kvorum.Kv;

namespace Kvorum.Simulator;

/// <summary>
/// A simulated client that executes its planned operations one at a time, with the production failover and retry logic.
/// </summary>
internal sealed class SimClient
{
    private const long TimeoutMin = 2_000_000;

    /// <summary>The shipped client's default timeout.</summary>
    private const long LongTimeoutMin = 10_000_000;

    /// <summary>
    /// If the link delay is at least this many microseconds, operations that must succeed use the long timeout. The
    /// timeout is divided among attempts, and with the short timeout a single attempt could take longer than its share.
    /// </summary>
    private const int DistantDelayMin = 20_000;

    /// <summary>The maximum number of queued operations. Further ones are dropped without being sent.</summary>
    private const int QueueMax = 16;

    private readonly SimWorld _world;
    private readonly SimNetwork _network;
    private readonly SimSettings _settings;
    private readonly SimHistory _history;
    private readonly SimNode[] _nodes;
    private readonly int _number;
    private readonly RandomSequence _rng;
    private readonly Queue<PlannedOperation> _queue = new();
    private readonly bool _keepsSession;
    private IReadOnlyList<int> _endpoints;
    private IReadOnlyList<int> _asked = [];
    private bool _mustSucceed;
    private PlannedOperation? _current;
    private Failover? _failover;
    private SessionStamp? _stamp;
    private Command? _command;
    private UInt128 _session;
    private ulong _sequence;
    private int _sessions;
    private long _invoked;
    private int _historyIndex;
    private long _attempt;
    private long _newest = 1;
    private bool _isStopped;

    public SimClient(
        SimWorld world, SimNetwork network, SimSettings settings, SimHistory history, SimNode[] nodes, int number)
    {
        _world = world;
        _network = network;
        _settings = settings;
        _history = history;
        _nodes = nodes;
        _number = number;
        _rng = new RandomSequence(world.Rng, RandomStreamId.Workload, (ulong)number);
        _keepsSession = _rng.Below(2) == 0;
        _endpoints = [.. nodes.Where(node => node.IsInUse).Select(node => node.NodeSlot)];
    }

    /// <summary>Whether no operation is in flight or queued.</summary>
    public bool IsIdle => _current is null && _queue.Count == 0;

    /// <summary>The first operation that failed although <see cref="MustSucceed"/> was set; null if none did.</summary>
    public Operation? Failed { get; set; }

    /// <summary>
    /// Whether operations that start from now on must get a response. If one does not, that is a liveness violation.
    /// </summary>
    public bool MustSucceed { get; set; }

    public void Plan(PlannedOperation operation) => _world.At(operation.At, () => Arrive(operation));

    /// <summary>Sets the nodes that the client uses, starting with its next operation.</summary>
    public void Use(IReadOnlyList<int> endpoints) => _endpoints = endpoints;

    /// <summary>Ends the operation in flight with an unknown outcome, and drops all later ones.</summary>
    public void Stop()
    {
        _isStopped = true;
        _queue.Clear();
        if (_current is not null)
        {
            End(OperationOutcome.Unknown, default, _current.Steps, true);
        }
    }

    public void Arrive(PlannedOperation operation)
    {
        if (_isStopped || _queue.Count >= QueueMax)
        {
            return; // Drop the operation, so that a slow cluster does not build up a backlog.
        }

        _queue.Enqueue(operation);
        if (_current is null)
        {
            Begin();
        }
    }

    private void Begin()
    {
        if (!_queue.TryDequeue(out _current))
        {
            return;
        }

        _current = ClientCommands.At(_current, _newest);
        _invoked = _world.Now;
        _asked = _endpoints;
        _mustSucceed = MustSucceed;
        _historyIndex = _history.Begin();
        _failover = new Failover(
            _asked.Count, TimeSpan.FromMicroseconds(OperationTimeout), _rng.Below(_asked.Count));
        _stamp = Stamp(_current);
        _history.Ledger.Sent(_historyIndex, _current.Steps, _stamp);
        _command = ClientCommands.IsQuery(_current) ? null : ClientCommands.CommandOf(_current, _stamp);
        _world.Trace(TraceKind.Invoked, 0, (ulong)_number, (ulong)_current.Number);
        Next();
    }

    /// <summary>
    /// The current operation's timeout. For an operation that must succeed, the timeout is raised to a minimum. If only
    /// a bare majority is up, the operation needs every one of those nodes, and any of them may have a slow disk sync.
    /// </summary>
    private long OperationTimeout => !_mustSucceed
        ? _settings.RequestTimeout
        : Math.Max(_settings.RequestTimeout, MayTakeLong ? LongTimeoutMin : TimeoutMin);

    /// <summary>
    /// Whether even a healthy cluster may respond slowly. That happens if links are slow, or if a write that exceeds
    /// the storage quota has to wait for the NOSPACE alarm, which is raised only after an election timeout.
    /// </summary>
    private bool MayTakeLong => _settings.DelayMin >= DistantDelayMin || _settings.QuotaBytes > 0;

    private bool HasIdentity => _settings.AuthChangesPerMinute > 0;

    private SessionStamp? Stamp(PlannedOperation operation)
    {
        if (!operation.HasSession)
        {
            return null;
        }

        if (!_keepsSession || _sequence == 0)
        {
            _session = new UInt128((ulong)_number, (ulong)++_sessions);
            _sequence = 0;
        }

        return new SessionStamp(_session, ++_sequence);
    }

    private void Next()
    {
        if (_current is not { } operation || _failover is not { } failover)
        {
            return;
        }

        var attempt = ++_attempt;
        var step = failover.Next(TimeSpan.FromMicroseconds(_world.Now - _invoked));
        var limit = (long)step.Limit.TotalMicroseconds;
        switch (step.Action)
        {
            case FailoverAction.Ask:
                Ask(_asked[step.Endpoint], attempt, step.Limit);
                _world.At(_world.Now + limit, () => TimedOut(attempt));
                break;
            case FailoverAction.Pause:
                _world.At(_world.Now + limit, () => Paused(attempt));
                break;
            case FailoverAction.Unavailable:
                End(OperationOutcome.NoEffect, default, operation.Steps, true);
                break;
            default:
                End(OperationOutcome.Unknown, default, operation.Steps, true);
                break;
        }
    }

    private void Ask(int endpoint, long attempt, TimeSpan limit)
    {
        _world.Trace(TraceKind.Attempt, endpoint, (ulong)_number, (ulong)attempt);
        var command = HasIdentity && _command is not null
            ? _command with { Identity = SimAdministrator.IdentityOf(_number) }
            : _command;
        var query = command is null && _current is { } current ? ClientCommands.QueryOf(current) : null;
        if (_network.ClientDelay(endpoint) is { } delay && _current is { } asked)
        {
            var node = _nodes[endpoint - 1];
            _world.At(_world.Now + delay, new RequestArrives(this, node, attempt, command, query, asked, limit));
        }
    }

    /// <summary>Sends a node's response to the client over the simulated network.</summary>
    private void Reply(int endpoint, long attempt, SimResponse response)
    {
        if (_network.ClientDelay(endpoint) is { } delay)
        {
            _world.At(_world.Now + delay, () => OnResponse(endpoint, attempt, response));
        }
    }

    private void OnResponse(int endpoint, long attempt, SimResponse response)
    {
        if (attempt != _attempt || _current is not { } operation || _failover is not { } failover)
        {
            return;
        }

        _world.Trace(TraceKind.Answer, endpoint, (ulong)_number, (ulong)response.Outcome);
        if (response.Outcome is AttemptOutcome.Answered)
        {
            Finish(operation, failover, response);
            return;
        }

        failover.Ended(response.Outcome, ClientCommands.IsWrite(operation));
        GoOn(operation, failover);
    }

    private void TimedOut(long attempt)
    {
        if (attempt == _attempt && _current is { } operation && _failover is { } failover)
        {
            failover.Ended(AttemptOutcome.Unknown, ClientCommands.IsWrite(operation));
            GoOn(operation, failover);
        }
    }

    private void Paused(long attempt)
    {
        if (attempt == _attempt)
        {
            Next();
        }
    }

    private void GoOn(PlannedOperation operation, Failover failover)
    {
        if (failover.MayBeApplied && _stamp is null)
        {
            // Without a session stamp, a retry could take effect a second time.
            End(OperationOutcome.Unknown, default, operation.Steps, true);
        }
        else
        {
            Next();
        }
    }

    private void Finish(PlannedOperation operation, Failover failover, in SimResponse response)
    {
        if (_history.Rules?.FindViolation(operation, _invoked, response) is { } problem)
        {
            _history.Violate(problem.Rule, problem.Text);
        }

        _newest = Math.Max(_newest, response.Range?.Revision ?? response.Command?.Revision ?? 0);
        if (response.Range is { } range)
        {
            if (ClientCommands.Outside(operation, range) is { } outside)
            {
                _history.Violate("K1", outside);
            }

            End(OperationOutcome.Done, range.Revision, ClientCommands.Seen(operation.Steps, range), true);
            return;
        }

        // Record no revision for a lease query, or for a renewal without a session. Such a renewal may be acknowledged
        // before it is applied, and then has no revision of its own.
        if (response.Command is not { } result || (result.Status is CommandStatus.Ok
            && operation is { HasSession: false, Steps: [{ Kind: StepKind.KeepAlive }] }))
        {
            End(OperationOutcome.Done, default, operation.Steps, true);
            return;
        }

        switch (result.Status)
        {
            case CommandStatus.Ok:
                var seen = ClientCommands.Seen(operation.Steps, result, out var hasSucceeded);
                End(OperationOutcome.Done, result.Revision, seen, hasSucceeded);
                break;
            case CommandStatus.UnknownSession:
                LoseSession(operation, failover);
                break;
            case CommandStatus.SequenceTooOld:
                End(OperationOutcome.Unknown, default, operation.Steps, true);
                break;
            case CommandStatus.LeaseNotFound or CommandStatus.Compacted or CommandStatus.FutureRevision:
                End(OperationOutcome.NoEffect, default, operation.Steps, true, isAnswer: true);
                break;
            case CommandStatus.QuotaExceeded when _settings.QuotaChangesPerMinute > 0:
            case CommandStatus.SpaceExceeded when _settings.QuotaBytes > 0:
            case CommandStatus.PermissionDenied or CommandStatus.UserEmpty when HasIdentity:

            // Below cluster version 3, a node removes the user from a command. Two attempts with the same sequence
            // number may therefore reach the log as different commands, which the server reports as SequenceReused.
            case CommandStatus.SequenceReused
                when HasIdentity && (failover.MayBeApplied || !ClientCommands.IsWrite(operation)):
                var outcome = failover.MayBeApplied ? OperationOutcome.Unknown : OperationOutcome.NoEffect;
                End(outcome, default, operation.Steps, true, isAnswer: true);
                break;
            default:
                _history.Violate("K3", $"Client {_number}, operation {operation.Number}: {result.Status}.");
                End(OperationOutcome.Unknown, default, operation.Steps, true);
                break;
        }
    }

    /// <summary>
    /// Handles an expired session: retries with a new one, unless an earlier attempt may have taken effect.
    /// </summary>
    private void LoseSession(PlannedOperation operation, Failover failover)
    {
        _sequence = 0;
        if (failover.MayBeApplied)
        {
            End(OperationOutcome.Unknown, default, operation.Steps, true);
            return;
        }

        _stamp = Stamp(operation);
        _history.Ledger.Sent(_historyIndex, operation.Steps, _stamp);
        _command = ClientCommands.CommandOf(operation, _stamp);
        Next();
    }

    /// <param name="isAnswer">
    /// Whether the operation got a legitimate refusal, which does not count as a liveness failure.
    /// </param>
    private void End(
        OperationOutcome outcome, long revision, IReadOnlyList<Step> steps, bool hasSucceeded, bool isAnswer = false)
    {
        if (_current is not { } operation)
        {
            return;
        }

        _attempt++;
        _current = null;
        if (outcome is not OperationOutcome.Done && _keepsSession && _sequence == 1)
        {
            // The session's first command did not complete, so the session may not exist. Start a new one.
            _sequence = 0;
        }

        var ended = new Operation(
            _historyIndex, _number, _invoked, outcome is OperationOutcome.Unknown ? long.MaxValue : _world.Now, outcome,
            revision, ClientCommands.IsWrite(operation), operation.IsLocal, hasSucceeded, steps);
        _world.Trace(TraceKind.Returned, 0, (ulong)_number, (ulong)outcome, (ulong)revision);
        _history.End(ended);
        if (_mustSucceed && !isAnswer && outcome is not OperationOutcome.Done)
        {
            Failed ??= ended;
        }

        Begin();
    }

    /// <summary>Delivers a request to a node, or refuses the connection if the node is down.</summary>
    private sealed class RequestArrives(
        SimClient client, SimNode node, long attempt, Command? command, RangeQuery? query, PlannedOperation operation,
        TimeSpan limit) : SimEvent
    {
        public override void Run()
        {
            if (node.PausedUntil > client._world.Now)
            {
                node.Park(this);
                return;
            }

            if (node.Process is not { IsOpen: true } process)
            {
                client.Reply(node.NodeSlot, attempt, new SimResponse(AttemptOutcome.NoEffect, null, null));
                return;
            }

            var first = operation.Steps[0];
            var lease = first.Kind is StepKind.TimeToLive ? ClientCommands.LeaseOf(first) : 0;
            new SimRequest(process, response => client.Reply(node.NodeSlot, attempt, response))
                .Begin(command, query, lease, operation.IsLocal, limit);
            process.AfterWork();
        }
    }
}

/// <summary>The operations of all clients, in the order of their invocation.</summary>
internal sealed class SimHistory(
    IReadOnlyList<WorldObserver> observers, EffectLedger ledger, Action<string, string> violate)
{
    public EffectLedger Ledger => ledger;

    /// <summary>Additional checks of responses; null in runs without leases, compactions or historical reads.</summary>
    public ResponseInvariants? Rules { get; init; }

    private readonly List<Operation?> _operations = [];

    public IReadOnlyList<Operation> Operations => [.. _operations.OfType<Operation>()];

    public int Begin()
    {
        _operations.Add(null);
        return _operations.Count - 1;
    }

    public void End(Operation operation)
    {
        _operations[operation.Number] = operation;
        foreach (var observer in observers)
        {
            observer.OperationEnded(operation);
        }
    }

    public void Violate(string rule, string explanation) => violate(rule, explanation);
}
