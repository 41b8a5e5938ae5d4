using System.Text.Encodings.Web;
using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>Everything that service discovery logs. Ids 4700–4749, never reused.</summary>
internal static partial class Log
{
    private const int QuotedLengthMax = 300;

    /// <summary>Quotes text from outside, with its control characters escaped.</summary>
    public static string Quote(string? text) => text is null
        ? "null"
        : $"'{JavaScriptEncoder.UnsafeRelaxedJsonEscaping.Encode(text[..Math.Min(text.Length, QuotedLengthMax)])}'";

    [LoggerMessage(4700, LogLevel.Information, "Registered {Key} with {Urls}, because {Reason}.")]
    public static partial void Registered(this ILogger logger, string key, string urls, string reason);

    [LoggerMessage(4701, LogLevel.Information, "Withdrew {Key}, because {Reason}.")]
    public static partial void Withdrew(this ILogger logger, string key, string reason);

    [LoggerMessage(4702, LogLevel.Warning,
        "Could not withdraw {Key}, although {Reason}. It may stay listed until its lease ends: {Problem}")]
    public static partial void NotWithdrawn(this ILogger logger, string key, string reason, string problem);

    [LoggerMessage(EventId = 4703, Message = "Cannot register {Key}; will retry: {Problem}")]
    public static partial void NotRegistered(this ILogger logger, LogLevel level, string key, string problem);

    [LoggerMessage(4704, LogLevel.Warning,
        "Another process has overwritten {Key}, so two instances may claim this address. This one registers again "
        + "once the key is gone. Give each instance its own address in ServiceRegistrationOptions.Urls.")]
    public static partial void Overwritten(this ILogger logger, string key);

    [LoggerMessage(4705, LogLevel.Warning, "Not registering the service {Name}, because no server listens.")]
    public static partial void NoListener(this ILogger logger, string name);

    [LoggerMessage(4706, LogLevel.Warning,
        "{Key} has a loopback address, which callers on other machines cannot reach, and the cluster's members have "
        + "other addresses. Listen on a reachable address, or set ServiceRegistrationOptions.Urls.")]
    public static partial void LoopbackRegistered(this ILogger logger, string key);

    [LoggerMessage(4707, LogLevel.Warning, "The service {Name} is not listed while {Problem}.")]
    public static partial void Unhealthy(this ILogger logger, string name, string problem);

    [LoggerMessage(4708, LogLevel.Warning,
        "No health check has the tag {Tag}, so the service {Name} always counts as healthy.")]
    public static partial void NoTaggedCheck(this ILogger logger, string tag, string name);

    [LoggerMessage(4709, LogLevel.Error, "Stopped maintaining {Key}.")]
    public static partial void RegistrationEnded(this ILogger logger, Exception failure, string key);

    [LoggerMessage(EventId = 4720, Message = "Cannot load the services under {Prefix}; will retry: {Problem}")]
    public static partial void NotLoaded(this ILogger logger, LogLevel level, string prefix, string problem);

    [LoggerMessage(4721, LogLevel.Warning, "Skipping the entry {Key}, because {Problem}.")]
    public static partial void EntrySkipped(this ILogger logger, string key, string problem);

    [LoggerMessage(4722, LogLevel.Warning,
        "The service {Name} has no entry left. Its last addresses stay in use for {Minutes} minutes, or until an "
        + "instance registers, because they may only have lost the cluster.")]
    public static partial void LastAddressesKept(this ILogger logger, string name, double minutes);

    [LoggerMessage(4723, LogLevel.Warning,
        "No instance under {Prefix} matches {Query} yet, so the name is left to DNS.")]
    public static partial void NoInstance(this ILogger logger, string prefix, string query);

    [LoggerMessage(4724, LogLevel.Information,
        "The service {Name} has endpoints in the configuration or another provider, so its entries are not used.")]
    public static partial void Overridden(this ILogger logger, string name);

    [LoggerMessage(4725, LogLevel.Error, "Stopped following the services under {Prefix}; keeping the current lists.")]
    public static partial void CopyEnded(this ILogger logger, Exception failure, string prefix);
}
