using Microsoft.Extensions.Logging;

namespace Kvorum.Orleans;

/// <summary>Everything the providers log. Ids 4600–4619, never reused.</summary>
internal static partial class Log
{
    [LoggerMessage(4600, LogLevel.Warning, "Kvorum is unavailable for {Provider}; will retry: {Problem}")]
    public static partial void StartDelayed(this ILogger logger, string provider, string problem);
}
