using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Tracks whether a restarted node has caught up with every state that it served before. The target index comes from
/// the <see cref="AppliedFile"/>, or else from the first read index that a leader confirms (thesis §6.4).
/// </summary>
internal sealed class RestartProgress
{
    private readonly Lock _lock = new();
    private readonly TaskCompletionSource _reached = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private LogIndex _applied;
    private LogIndex? _target;

    /// <summary>Whether the node has yet to reach the target index. Once false, it stays false. Thread-safe.</summary>
    public bool IsOutdated => !_reached.Task.IsCompleted;

    /// <summary>Completes when the node is no longer outdated.</summary>
    public Task Reached => _reached.Task;

    /// <summary>
    /// Whether the target index is still unknown. Once false, it stays false. Any thread may read it.
    /// </summary>
    public bool NeedsReadIndex => _target is null;

    /// <summary>
    /// Sets the target, unless it is already known. The index must cover every state that the node served before its
    /// restart. Runs on the replica's thread.
    /// </summary>
    public void OnTarget(LogIndex index)
    {
        if (_target is null)
        {
            lock (_lock)
            {
                _target = index;
                OnApplied(_applied);
            }
        }
    }

    /// <summary>Records the applied index. The applier calls it after publishing that state.</summary>
    public void OnApplied(LogIndex applied)
    {
        if (IsOutdated)
        {
            lock (_lock)
            {
                _applied = applied;
                if (applied >= _target)
                {
                    _reached.TrySetResult();
                }
            }
        }
    }
}
