namespace Kvorum.Node;

/// <summary>
/// What a node is running: a log repair, or the replica and its workers. Both are null until the node has started.
/// Thread-safe.
/// </summary>
internal sealed class CurrentParts
{
    private volatile PeerLogRepair? _repair;
    private volatile RunningParts? _running;

    /// <summary>Null unless the log is being repaired.</summary>
    public PeerLogRepair? Repair => _repair;

    /// <summary>Null during a log repair.</summary>
    public RunningParts? Running => _running;

    /// <summary>The current tick.</summary>
    public long Now => _running?.Replica.Now ?? _repair?.Now ?? 0;

    public void BeginRepair(PeerLogRepair repair) => _repair = repair;

    /// <summary>Publishes the running parts, which ends any repair.</summary>
    public void Run(RunningParts running)
    {
        _running = running;
        _repair = null;
    }
}
