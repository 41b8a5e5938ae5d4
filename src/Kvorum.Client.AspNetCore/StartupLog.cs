using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>
/// The logger for a configuration source, which is loaded before the application's loggers exist. Until they exist, it
/// prints errors and the configuration source's own warnings to stderr. It also buffers the first few of these
/// messages, and passes them to the application's loggers later. Thread-safe.
/// </summary>
internal sealed class StartupLog : ILoggerFactory, ILogger
{
    /// <summary>
    /// The lowest log event id that this package uses. Lower ids belong to the Kvorum client, whose warnings are not
    /// printed here because it logs one for every failed attempt.
    /// </summary>
    private const int OwnEventIdMin = 4180;

    private const int KeptMax = 16;

    private readonly List<Action<ILogger>> _kept = [];
    private volatile ILogger? _target;

    public void ForwardTo(ILoggerFactory loggers)
    {
        lock (_kept)
        {
            var target = loggers.CreateLogger("Kvorum.Client");
            _target = target;
            _kept.ForEach(repeat => repeat(target));
            _kept.Clear();
        }
    }

    public bool IsEnabled(LogLevel logLevel) => _target?.IsEnabled(logLevel) ?? logLevel >= LogLevel.Warning;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        lock (_kept)
        {
            if (_target is { } target)
            {
                target.Log(logLevel, eventId, state, exception, formatter);
            }
            else if (logLevel >= LogLevel.Error || eventId.Id >= OwnEventIdMin)
            {
                var text = $"{formatter(state, exception)} {exception?.Message}".TrimEnd();
                Console.Error.WriteLine($"{logLevel}: Kvorum.Client[{eventId.Id}] {text}");
                if (_kept.Count < KeptMax)
                {
                    _kept.Add(logger => logger.Log(logLevel, eventId, state, exception, formatter));
                }
            }
        }
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public void Dispose()
    {
    }
}
