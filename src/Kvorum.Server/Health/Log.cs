using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Health;

internal static partial class Log
{
    [LoggerMessage(EventId = 2860, Message = "Problem {Code}: {What} {ToDo}")]
    public static partial void ProblemBegan(this ILogger logger, LogLevel level, string code, string what, string toDo);

    [LoggerMessage(2861, LogLevel.Information, "Problem {Code} of {Node} has ended.")]
    public static partial void ProblemEnded(this ILogger logger, string code, string node);

    [LoggerMessage(2863, LogLevel.Information, "Note {Code}: {What} {ToDo}")]
    public static partial void NoteGiven(this ILogger logger, string code, string what, string toDo);
}
