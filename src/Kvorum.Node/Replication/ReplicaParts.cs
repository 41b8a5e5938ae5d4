using Kvorum.Kv;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>The state machine, the worker that applies entries to it, and its lease timers.</summary>
/// <param name="Machine">
/// The state machine. Use only its thread-safe properties, such as revisions, size and alarms.
/// </param>
internal sealed record ReplicaState(
    KvMachine Machine, Applier Applier, IWorker Worker, LeaseExpiryTracker Leases, LeaseCheckpoints Checkpoints,
    MemoryArbiter Memory);

/// <summary>
/// The parts of a replica that queue its inputs, and that track the requests still waiting for a result.
/// </summary>
internal sealed record ReplicaRequests(
    ReplicaInbox Inbox, Proposals Proposals, TrimRequest Trim, ReadCoordinator Reads, AdminCoordinator Admin,
    RenewalRelay Relay);

/// <summary>The connections to the peers, and what is known about each peer.</summary>
internal sealed record ReplicaPeers(
    ITransport Transport, PeerIncarnationStore Ledger, PeerFitnessTable Fitness, VersionFence Fence);

/// <summary>Logging, metrics, status, health and recording.</summary>
internal sealed record ReplicaDiagnostics(
    ILogger Logger, NodeMetrics Metrics, StatusPublisher Status, ImpairmentDetector Detector, FlightRecorder Recorder,
    ReplicaRecorder? Events);
