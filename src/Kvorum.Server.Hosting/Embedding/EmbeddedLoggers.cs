using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Hosting.Embedding;

/// <summary>
/// Wraps the application's loggers, and replaces flag names in messages with <see cref="KvorumOptions"/> property
/// names.
/// </summary>
internal sealed class EmbeddedLoggers(ILoggerFactory inner) : ILoggerFactory
{
    public ILogger CreateLogger(string categoryName) => new Translator(inner.CreateLogger(categoryName));

    public void AddProvider(ILoggerProvider provider) => inner.AddProvider(provider);

    public void Dispose()
    {
        // Do not dispose the wrapped factory, because the application owns it.
    }

    private sealed class Translator(ILogger inner) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => inner.BeginScope(state);

        public bool IsEnabled(LogLevel logLevel) => inner.IsEnabled(logLevel);

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter) =>
            inner.Log(
                logLevel, eventId, state, exception,
                (logged, error) => OptionNames.InProperties(formatter(logged, error)));
    }
}
