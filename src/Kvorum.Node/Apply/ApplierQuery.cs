using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>A query of the state machine, which must run on the applier's thread.</summary>
internal abstract class ApplierQuery
{
    /// <summary>Runs the query and completes its task. Called on the applier's thread.</summary>
    public abstract void Run(KvMachine machine);

    /// <summary>Fails the query without running it. Thread-safe.</summary>
    public abstract void Fail(Exception reason);
}

/// <inheritdoc />
/// <param name="executor">
/// The executor on which the caller's continuation runs, which the simulator needs for determinism; null to use the
/// thread pool.
/// </param>
internal sealed class ApplierQuery<T>(Func<KvMachine, T> query, IExecutor? executor = null) : ApplierQuery
{
    private readonly TaskCompletionSource<T> _result =
        new(executor is null ? TaskCreationOptions.RunContinuationsAsynchronously : TaskCreationOptions.None);

    public Task<T> Task => _result.Task;

    public override void Run(KvMachine machine)
    {
        var result = query(machine);
        Complete(() => _result.TrySetResult(result));
    }

    public override void Fail(Exception reason) => Complete(() =>
    {
        _result.TrySetException(reason);
        _ = _result.Task.Exception; // Observe the exception, since the caller may have cancelled.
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
