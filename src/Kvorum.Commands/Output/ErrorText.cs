using Kvorum.Client;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Doctor;

namespace Kvorum.Commands;

/// <summary>Errors of the client library, with the remedy in terms of the command line.</summary>
internal static class ErrorText
{
    public const string Refused = "Connection refused";

    private const string StartOrName =
        "Start a cluster with 'kvorum up', or name a running one with --endpoints or KVORUM_ENDPOINTS.";

    /// <summary>For commands that list a problem, or null, for each endpoint.</summary>
    public static void SuggestIfAllRefused(IEnumerable<string?> all)
    {
        string?[] problems = [.. all];
        if (problems.All(problem => problem == Refused))
        {
            Console.Error.WriteLine(StartOrName);
        }
        else if (problems.All(EmbeddedAdvice.Fits))
        {
            Console.Error.WriteLine(EmbeddedAdvice.Text);
        }
    }

    /// <summary>A line to append if the message suggests an application's port; otherwise empty.</summary>
    public static string AdviceFor(string message) =>
        EmbeddedAdvice.Fits(message) ? Environment.NewLine + EmbeddedAdvice.Text : "";

    public static string Of(KvorumClientException error) => error.Message + error switch
    {
        { Message: KvorumMetadata.AuthRequired } => "",
        KvorumRefusedException { Reason: "Unauthenticated" } => $"{Environment.NewLine}Pass --user NAME (or "
            + "KVORUM_USER), and the password at the prompt, with --password-file or in KVORUM_PASSWORD.",
        KvorumRefusedException { Reason: "PermissionDenied" } => $"{Environment.NewLine}'kvorum user get NAME' shows "
            + "your permissions; root adds more with 'kvorum role grant-permission'. Administration needs the role "
            + "root.",
        KvorumUnavailableException when error.Message.Contains("no response within", StringComparison.Ordinal) =>
            $"{Environment.NewLine}'kvorum doctor' shows whether the cluster has a quorum.",
        KvorumUnavailableException when error.Message.Contains(Refused, StringComparison.Ordinal) =>
            $"{Environment.NewLine}{StartOrName}{Environment.NewLine}To wait for a node that is starting, pass "
            + "--timeout, such as --timeout 30s.",
        KvorumUnavailableException when error.Message.Contains("system does not trust", StringComparison.Ordinal) =>
            $"{Environment.NewLine}Pass the certificate of the cluster's CA with --cacert FILE.",
        _ => AdviceFor(error.Message),
    };
}
