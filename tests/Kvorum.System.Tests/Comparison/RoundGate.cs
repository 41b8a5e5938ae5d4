namespace Kvorum.SystemTests.Comparison;

/// <summary>Lets the rounds of several scenes run at once, or one round alone. Thread-safe.</summary>
internal sealed class RoundGate
{
    private readonly Lock _lock = new();
    private Task _lastAlone = Task.CompletedTask;
    private Task _all = Task.CompletedTask;

    /// <summary>Rounds start in the order of these calls.</summary>
    public async Task<T> RunAsync<T>(bool isAlone, Func<Task<T>> round)
    {
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Task earlier;
        lock (_lock)
        {
            earlier = isAlone ? _all : _lastAlone;
            _lastAlone = isAlone ? ended.Task : _lastAlone;
            _all = Task.WhenAll(_all, ended.Task);
        }

        try
        {
            await earlier;
            return await round();
        }
        finally
        {
            ended.SetResult();
        }
    }
}
