using Microsoft.Extensions.Logging;

namespace Kvorum.Orleans;

/// <summary>
/// All log messages of the Orleans providers. Their event ids are 4600–4619, and an id is never reused.
/// </summary>
internal static partial class Log
{
    [LoggerMessage(4600, LogLevel.Warning, "Kvorum is unavailable for {Provider}; will retry: {Problem}")]
    public static partial void StartDelayed(this ILogger logger, string provider, string problem);

    [LoggerMessage(4610, LogLevel.Warning,
        "Kvorum was restored or replaced. The membership table was at version {Stored}; this silo wrote back {Rows} "
        + "rows as version {Version}.")]
    public static partial void MembershipRepaired(this ILogger logger, int stored, int rows, int version);

    [LoggerMessage(4611, LogLevel.Warning, "Cannot watch the membership table; will retry: {Problem}")]
    public static partial void MembershipNotWatched(this ILogger logger, string problem);
}
