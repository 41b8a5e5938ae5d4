using Kvorum.Client;

namespace Kvorum.Cli;

/// <summary>Errors of the client library, with the remedy in terms of the command line.</summary>
internal static class ErrorText
{
    public static string Of(KvorumClientException error) => error.Message + error switch
    {
        KvorumRefusedException { Reason: "Unauthenticated" } => $"{Environment.NewLine}Pass --user NAME (or "
            + "KVORUM_USER), and the password at the prompt, with --password-file or in KVORUM_PASSWORD.",
        KvorumRefusedException { Reason: "PermissionDenied" } => $"{Environment.NewLine}'kvorum user get NAME' shows "
            + "your permissions; root adds more with 'kvorum role grant-permission'. Administration needs the role "
            + "root.",
        _ => "",
    };
}
