using Kvorum.Client;

namespace Kvorum.Commands;

/// <summary>The program's exit codes. The table in docs/cli.md repeats each constant's summary.</summary>
internal static class ExitCode
{
    /// <summary>Success.</summary>
    public const int Done = 0;

    /// <summary>The command failed or was rejected, or a check found a problem.</summary>
    public const int Failed = 1;

    /// <summary>The arguments or settings are invalid; nothing was attempted.</summary>
    public const int Usage = 2;

    /// <summary>The key, lease or quota was not found.</summary>
    public const int NotFound = 3;

    /// <summary>No endpoint could serve the request in time; nothing changed.</summary>
    public const int Unavailable = 4;

    /// <summary>The outcome is unknown: the write may have been applied.</summary>
    public const int OutcomeUnknown = 5;

    /// <summary>The node stopped on a fatal error, or there is a bug; see stderr.</summary>
    public const int Broken = 70;

    /// <summary>Interrupted by SIGINT; the outcome of a pending write is unknown.</summary>
    public const int Interrupted = 130;

    /// <summary>Maps an error of the client library to an exit code.</summary>
    public static int Of(KvorumClientException failure) => failure switch
    {
        KvorumUnavailableException => Unavailable,
        KvorumOutcomeUnknownException => OutcomeUnknown,
        KvorumRefusedException { Reason: "NotFound" } => NotFound, // For example, an expired lease.
        _ => Failed,
    };
}

/// <summary>Invalid arguments or settings. The command has not attempted anything.</summary>
internal sealed class UsageException(string message, Exception? inner = null)
    : Exception(MessageLimits.Apply(message), inner)
{
    /// <summary>
    /// A shorter message about a malformed transaction, for the interactive shell to show. It omits the position and
    /// the hints, which make sense only for a transaction that is read from stdin.
    /// </summary>
    public string? Problem { get; init => field = value is null ? null : MessageLimits.Apply(value); }
}

/// <summary>Ends a command with a message and an <see cref="ExitCode"/>.</summary>
internal sealed class CommandFailedException(int code, string message, FailureCauses causes = default)
    : Exception(message)
{
    public int Code { get; } = code;

    public FailureCauses Causes { get; } = causes;
}
