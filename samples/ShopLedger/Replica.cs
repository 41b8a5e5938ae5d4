using System.Collections.Concurrent;
using Kvorum.Client;

namespace ShopLedger;

/// <summary>
/// One copy of a replicated state machine. All copies apply the same list of commands in the same order, and so pass
/// through the same states.
/// </summary>
/// <param name="initial">The state before any command. States must be immutable, because readers share them.</param>
internal sealed class Replica<TState, TCommand, TResult>(
    KvorumClient client, string name, TState initial, Func<TState, TCommand, (TState, TResult)> apply)
    : BackgroundService
{
    private readonly DistributedList<Entry> _log = new(client, name);
    private readonly ConcurrentDictionary<Guid, TaskCompletionSource<TResult>> _waiting = [];
    private volatile Applied _applied = new(initial, 0);

    /// <summary>Appends a command, and returns its result once this copy has applied it.</summary>
    /// <remarks>After a cancellation or a <see cref="KvorumOutcomeUnknownException"/>, it may still apply.</remarks>
    public async Task<TResult> ExecuteAsync(TCommand command, CancellationToken cancel)
    {
        var entry = new Entry(Guid.NewGuid(), command);
        var result = new TaskCompletionSource<TResult>(TaskCreationOptions.RunContinuationsAsynchronously);
        _waiting[entry.Id] = result;
        try
        {
            await _log.AppendAsync(entry, cancel);
            return await result.Task.WaitAsync(cancel);
        }
        finally
        {
            _waiting.TryRemove(entry.Id, out _);
        }
    }

    /// <summary>Returns a state that includes every command that any copy had completed before this call.</summary>
    public async Task<TState> ReadAsync(CancellationToken cancel)
    {
        var count = await _log.CountAsync(cancel);
        var applied = _applied;
        while (applied.Count < count)
        {
            await applied.Replaced.Task.WaitAsync(cancel);
            applied = _applied;
        }

        return applied.State;
    }

    /// <summary>
    /// Replays the list and then follows it, through any outage. A restore of the cluster or an unreadable command
    /// throws, which stops the host: going on would let the copies diverge.
    /// </summary>
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        await foreach (var item in _log.FollowAsync(after: null, stoppingToken))
        {
            var before = _applied;
            var (state, result) = apply(before.State, item.Value.Command);
            _applied = new Applied(state, before.Count + 1);
            before.Replaced.SetResult();
            _waiting.GetValueOrDefault(item.Value.Id)?.TrySetResult(result);
        }
    }

    private sealed record Entry(Guid Id, TCommand Command);

    private sealed record Applied(TState State, long Count)
    {
        public TaskCompletionSource Replaced { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
