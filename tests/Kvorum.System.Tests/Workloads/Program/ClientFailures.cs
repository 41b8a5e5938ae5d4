using Microsoft.Extensions.Logging;

namespace Kvorum.Workloads;

/// <summary>Counts the failures that the client hides by retrying or reconnecting, and only logs.</summary>
internal sealed class ClientFailures : ILoggerFactory, ILogger
{
    private const int AttemptFailed = 4000;
    private const int WatchBroke = 4001;
    private const int RenewalFailed = 4002;
    private const int LeaseLost = 4003;

    private readonly TaskCompletionSource<string> _first = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _count;

    public int Count => Volatile.Read(ref _count);

    /// <summary>Completes with the message of the first failure.</summary>
    public Task<string> First => _first.Task;

    public void Add(string message)
    {
        _first.TrySetResult(message);
        Interlocked.Increment(ref _count);
    }

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        if (eventId.Id is AttemptFailed or WatchBroke or RenewalFailed or LeaseLost)
        {
            Add(formatter(state, exception));
        }
    }

    public bool IsEnabled(LogLevel logLevel) => true;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public void Dispose()
    {
    }
}
