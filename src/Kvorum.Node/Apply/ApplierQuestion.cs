using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>A query of the state machine, which must run on the applier's thread.</summary>
internal abstract class ApplierQuestion
{
    /// <summary>Runs the query and completes its task. Called on the applier's thread.</summary>
    public abstract void Answer(KvMachine machine);

    /// <summary>Fails the query without running it. Thread-safe.</summary>
    public abstract void Fail(Exception reason);
}

/// <inheritdoc />
/// <param name="executor">
/// Runs the caller's continuation, as the simulator requires; null to use the thread pool.
/// </param>
internal sealed class ApplierQuestion<T>(Func<KvMachine, T> question, IExecutor? executor = null) : ApplierQuestion
{
    private readonly TaskCompletionSource<T> _answer =
        new(executor is null ? TaskCreationOptions.RunContinuationsAsynchronously : TaskCreationOptions.None);

    public Task<T> Task => _answer.Task;

    public override void Answer(KvMachine machine)
    {
        var answer = question(machine);
        Complete(() => _answer.TrySetResult(answer));
    }

    public override void Fail(Exception reason) => Complete(() =>
    {
        _answer.TrySetException(reason);
        _ = _answer.Task.Exception; // Observe the exception, since the caller may have cancelled.
    });

    private void Complete(Action complete)
    {
        if (executor is null)
        {
            complete();
        }
        else
        {
            executor.Queue(new Completion(complete));
        }
    }

    private sealed class Completion(Action complete) : IThreadPoolWorkItem
    {
        public void Execute() => complete();
    }
}
