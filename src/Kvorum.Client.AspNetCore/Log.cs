using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>Everything the adapters log. Ids 4180–4199, never reused.</summary>
internal static partial class Log
{
    [LoggerMessage(4180, LogLevel.Warning,
        "Cannot load the settings {Prefix}/; will retry: {Problem}")]
    public static partial void SettingsAway(this ILogger logger, string prefix, string problem);

    [LoggerMessage(4181, LogLevel.Error, "A change callback for the settings {Prefix}/ failed.")]
    public static partial void SettingsRefused(this ILogger logger, Exception failure, string prefix);

    [LoggerMessage(4182, LogLevel.Warning,
        "Key {Key} is not a cache entry; treating it as a miss.")]
    public static partial void CacheForeign(this ILogger logger, string key);

    [LoggerMessage(4183, LogLevel.Warning,
        "Could not refresh the sliding expiration of key {Key}: {Problem}")]
    public static partial void CacheNotRenewed(this ILogger logger, string key, string problem);

    [LoggerMessage(4184, LogLevel.Error, "Stopped watching the settings {Prefix}/; keeping the current values.")]
    public static partial void SettingsLost(this ILogger logger, Exception failure, string prefix);

    [LoggerMessage(4189, LogLevel.Warning,
        "The required settings {Prefix}/ have no keys at {Endpoints}. Check the prefix, or pass optional: true.")]
    public static partial void SettingsMissing(this ILogger logger, string prefix, string endpoints);

    [LoggerMessage(4190, LogLevel.Warning, "The setting '{Key}' under {Prefix}/ may have no effect: {Problem}")]
    public static partial void SettingDoubtful(this ILogger logger, string key, string prefix, string problem);

    [LoggerMessage(4191, LogLevel.Warning, "Cannot load the settings document {Key}; will retry: {Problem}")]
    public static partial void DocumentAway(this ILogger logger, string key, string problem);

    [LoggerMessage(4192, LogLevel.Error, "A change callback for the settings document {Key} failed.")]
    public static partial void DocumentRefused(this ILogger logger, Exception failure, string key);

    [LoggerMessage(4193, LogLevel.Error, "Stopped watching the settings document {Key}; keeping the current values.")]
    public static partial void DocumentLost(this ILogger logger, Exception failure, string key);

    [LoggerMessage(4194, LogLevel.Warning,
        "Ignoring the settings document {Key} at revision {Revision}, because {Problem}. The current values stay; "
        + "an empty JSON object clears them.")]
    public static partial void DocumentIgnored(this ILogger logger, string key, long revision, string problem);

    [LoggerMessage(4185, LogLevel.Information, "This instance now runs the service {Name}, with token {Token}.")]
    public static partial void TermStarted(this ILogger logger, string name, long token);

    [LoggerMessage(4186, LogLevel.Information, "This instance no longer runs the service {Name}.")]
    public static partial void TermEnded(this ILogger logger, string name);

    [LoggerMessage(EventId = 4187, Message = "Cannot campaign for the service {Name}; will retry: {Problem}")]
    public static partial void CampaignFailed(this ILogger logger, LogLevel level, string name, string problem);

    [LoggerMessage(4188, LogLevel.Warning, "The service {Name} failed, and this instance no longer runs it.")]
    public static partial void TermFailed(this ILogger logger, Exception failure, string name);
}
