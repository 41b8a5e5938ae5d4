using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Tracks whether a restarted node has applied its log far enough that clients cannot see older data than they saw
/// before the restart. The index to reach (the target) comes from the <see cref="AppliedFile"/>, or else from the first
/// read index that a leader confirms (thesis §6.4).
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
    /// Sets the log index that the restarted node must reach, unless that index is already set. It must be at least the
    /// index of any state that clients read from the node before the restart. Runs on the replica's thread.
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

    /// <summary>
    /// Records the applied index. The apply thread calls it once the state at that index is visible to readers.
    /// </summary>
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
