using Kvorum.Client;

namespace Kvorum.Commands;

/// <summary>What the process ends with; docs/cli.md has the same table.</summary>
internal static class ExitCode
{
    /// <summary>Done as asked.</summary>
    public const int Done = 0;

    /// <summary>Refused or impossible: a busy port, a directory in use, a request the node rejects.</summary>
    public const int Failed = 1;

    /// <summary>The command line, a setting or the settings file is wrong; nothing was tried.</summary>
    public const int Usage = 2;

    /// <summary>The key does not exist.</summary>
    public const int NotFound = 3;

    /// <summary>No endpoint could serve the request in time; nothing was changed.</summary>
    public const int Unavailable = 4;

    /// <summary>A write was sent and no answer came: it may or may not have been applied.</summary>
    public const int OutcomeUnknown = 5;

    /// <summary>The node stopped by itself (a failed sync, a broken invariant), or a bug in this program.</summary>
    public const int Broken = 70;

    /// <summary>What a failure of the client library means to a shell.</summary>
    public static int Of(KvorumClientException failure) => failure switch
    {
        KvorumUnavailableException => Unavailable,
        KvorumOutcomeUnknownException => OutcomeUnknown,
        KvorumRefusedException { Reason: "NotFound" } => NotFound, // A lease that has ended.
        _ => Failed,
    };
}

/// <summary>The user asked for something that cannot be understood; nothing was tried.</summary>
internal sealed class UsageException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>For malformed stdin: the message without the position and other hints about that input.</summary>
    public string? Problem { get; init; }
}

/// <summary>A command that ends with a message and a code of <see cref="ExitCode"/>.</summary>
internal sealed class CommandFailedException(int code, string message, FailureCauses causes = default)
    : Exception(message)
{
    public int Code { get; } = code;

    public FailureCauses Causes { get; } = causes;
}
