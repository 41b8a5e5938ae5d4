using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Knows whether a restarted node has again reached every state that it showed before. That point is named by the
/// <see cref="AppliedFile"/>, or else by the first read index that a leader confirms (thesis §6.4).
/// </summary>
internal sealed class RestartProgress
{
    private readonly Lock _lock = new();
    private readonly TaskCompletionSource _reached = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private LogIndex _applied;
    private LogIndex? _target;

    /// <summary>Any thread. Once false, it stays false.</summary>
    public bool IsOutdated => !_reached.Task.IsCompleted;

    /// <summary>Completes when the node is no longer outdated.</summary>
    public Task Reached => _reached.Task;

    /// <summary>Any thread. Once false, it stays false.</summary>
    public bool NeedsReadIndex => _target is null;

    /// <summary>Replica's thread. Nothing that the node showed before its start lies beyond this index.</summary>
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

    /// <summary>Applier's thread, after it has published the entry's state.</summary>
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
