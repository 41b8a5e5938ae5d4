using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Kvorum.Server.Input;
using Microsoft.Extensions.Logging;

namespace Kvorum.Commands.Serve;

/// <summary>
/// A logger factory that writes lines on a background thread, so that a slow reader never blocks the node.
/// </summary>
internal sealed class ConsoleLoggerFactory : ILoggerFactory
{
    /// <summary>The maximum number of queued lines. Further ones are dropped and counted.</summary>
    public const int QueueMax = 8192;

    private readonly BlockingCollection<string> _queue = new(QueueMax);
    private readonly IReadOnlyList<Action<byte[]>> _outputs;
    private readonly Thread _writer;
    private long _dropped;
    private bool _disposed;

    public ConsoleLoggerFactory(Stream output, LogFormat format, LogLevel level)
        : this([bytes => output.Write(bytes)], format, level)
    {
    }

    public ConsoleLoggerFactory(IReadOnlyList<Action<byte[]>> outputs, LogFormat format, LogLevel level)
    {
        _outputs = outputs;
        Format = format;
        Level = level;
        _writer = new Thread(WriteLoop) { IsBackground = true, Name = "console log" };
        _writer.Start();
    }

    public LogFormat Format { get; }

    public LogLevel Level { get; }

    public ILogger CreateLogger(string categoryName) => new ConsoleLogger(this, categoryName);

    public void AddProvider(ILoggerProvider provider) =>
        throw new NotSupportedException("This log has one destination.");

    public void Write(string line)
    {
        try
        {
            if (_queue.TryAdd(line))
            {
                return;
            }
        }
        catch (InvalidOperationException)
        {
            // The log has just been closed, so count the line as dropped.
        }

        Interlocked.Increment(ref _dropped);
    }

    /// <summary>
    /// Flushes the queue for at most a second, so that a stalled reader cannot keep the process alive.
    /// </summary>
    public void Dispose()
    {
        if (_disposed)
        {
            return;
        }

        _disposed = true;
        _queue.CompleteAdding();
        _writer.Join(TimeSpan.FromSeconds(1));
    }

    private string DroppedLine(long count) => new ConsoleLogger(this, "Kvorum.Cli")
        .Format(LogLevel.Warning, default, $"({count} log lines dropped: the reader is too slow)", null);

    private void WriteLoop()
    {
        foreach (var line in _queue.GetConsumingEnumerable())
        {
            var dropped = Interlocked.Exchange(ref _dropped, 0);
            var text = dropped == 0 ? $"{line}\n" : $"{DroppedLine(dropped)}\n{line}\n";
            foreach (var write in _outputs)
            {
                try
                {
                    write(Encoding.UTF8.GetBytes(text));
                }
                catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
                {
                    // The pipe's reader has exited or the disk is full. Keep the node running without this log output.
                }
            }
        }
    }
}

/// <summary>Formats one line: "2026-01-31T12:00:00.123Z info Kvorum.Node[3] text", or a JSON object.</summary>
internal sealed class ConsoleLogger(ConsoleLoggerFactory factory, string category) : ILogger
{
    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    // ASP.NET Core's own categories are logged only from the warning level up.
    public bool IsEnabled(LogLevel logLevel) =>
        logLevel != LogLevel.None
        && logLevel >= factory.Level
        && (logLevel >= LogLevel.Warning || !category.StartsWith("Microsoft.", StringComparison.Ordinal));

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        if (IsEnabled(logLevel))
        {
            factory.Write(Format(logLevel, eventId, formatter(state, exception), exception));
        }
    }

    public string Format(LogLevel level, EventId id, string message, Exception? exception) =>
        factory.Format == LogFormat.Json
            ? Json(DateTime.UtcNow, level, id, message, exception)
            : Text(DateTime.UtcNow, level, id, message, exception);

    private static string TextOf(DateTime time, string fraction = "fff") =>
        time.ToString($"yyyy-MM-dd'T'HH:mm:ss.{fraction}'Z'", CultureInfo.InvariantCulture);

    private static string NameOf(LogLevel level) => level switch
    {
        LogLevel.Trace => "trace",
        LogLevel.Debug => "debug",
        LogLevel.Information => "info",
        LogLevel.Warning => "warn",
        LogLevel.Error => "error",
        _ => "critical",
    };

    private string Text(DateTime time, LogLevel level, EventId id, string message, Exception? exception)
    {
        var line = $"{TextOf(time)} {NameOf(level),-5} {category}[{id.Id}] {UserInputText.Escape(message)}";
        var trace = exception?.ToString().ReplaceLineEndings("\n").Split('\n').Select(UserInputText.Escape) ?? [];
        return string.Join(Environment.NewLine, trace.Prepend(line));
    }

    private string Json(DateTime time, LogLevel level, EventId id, string message, Exception? exception)
    {
        using var buffer = new MemoryStream();
        using (var json = new Utf8JsonWriter(buffer, new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }))
        {
            json.WriteStartObject();
            json.WriteString("time", TextOf(time));
            json.WriteString("level", NameOf(level));
            json.WriteString("category", category);
            json.WriteNumber("event", id.Id);
            json.WriteString("message", message);

            // Repeat the fields under etcd's names, for log collectors that were configured for etcd.
            json.WriteString("ts", TextOf(time, "ffffff"));
            json.WriteString("logger", category);
            json.WriteString("caller", $"{category}:{id.Id}");
            json.WriteString("msg", message);
            if (exception is not null)
            {
                json.WriteString("exception", exception.ToString());
            }

            json.WriteEndObject();
        }

        return Encoding.UTF8.GetString(buffer.ToArray());
    }
}
