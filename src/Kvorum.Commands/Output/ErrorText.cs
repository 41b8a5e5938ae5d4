using Kvorum.Client;
using Kvorum.Server.Health;

namespace Kvorum.Commands;

/// <summary>Formats the client library's errors, with advice for command-line users.</summary>
internal static class ErrorText
{
    private const string StartOrName =
        "Start a cluster with 'kvorum up', or name a running one with --endpoints or KVORUM_ENDPOINTS.";

    /// <summary>Prints advice if all endpoints refused the connection, or if none of them is a Kvorum node.</summary>
    public static void SuggestIfAllRefused(IEnumerable<FailureCauses> all)
    {
        FailureCauses[] causes = [.. all];
        if (causes.All(cause => cause is FailureCauses.ConnectionRefused))
        {
            Console.Error.WriteLine(StartOrName);
        }
        else if (causes.All(cause => cause is FailureCauses.NotANode))
        {
            Console.Error.WriteLine(EmbeddedAdvice.Text);
        }
    }

    /// <summary>
    /// A line of advice for an exceeded quota, or for an endpoint that may be an application's port; otherwise empty.
    /// </summary>
    public static string AdviceFor(FailureCauses causes) =>
        causes.HasFlag(FailureCauses.QuotaExceeded)
            ? $"{Environment.NewLine}'kvorum quota list' and 'kvorum usage' show limits and use."
            : causes.HasFlag(FailureCauses.NotANode) ? Environment.NewLine + EmbeddedAdvice.Text : "";

    public static string Of(KvorumClientException error) => error.Message + error switch
    {
        { Causes: FailureCauses.AuthRequired } => "",
        { IsQuotaExceeded: true } => AdviceFor(error.Causes),
        KvorumRefusedException { Reason: "Unauthenticated" } => $"{Environment.NewLine}Pass --user NAME (or "
            + "KVORUM_USER), and the password at the prompt, with --password-file or in KVORUM_PASSWORD.",
        KvorumRefusedException { Reason: "PermissionDenied" } => $"{Environment.NewLine}'kvorum user get NAME' shows "
            + "your permissions; root adds more with 'kvorum role grant-permission'. Administration needs the role "
            + "root.",
        KvorumUnavailableException when error.Causes.HasFlag(FailureCauses.NoResponse) =>
            $"{Environment.NewLine}'kvorum doctor' shows whether the cluster has a quorum.",
        KvorumUnavailableException when error.Causes.HasFlag(FailureCauses.ConnectionRefused) =>
            $"{Environment.NewLine}{StartOrName}{Environment.NewLine}To wait for a node that is starting, pass "
            + "--timeout, such as --timeout 30s.",
        KvorumUnavailableException when error.Causes.HasFlag(FailureCauses.UntrustedIssuer) =>
            $"{Environment.NewLine}Pass the certificate of the cluster's CA with --cacert FILE.",
        _ => AdviceFor(error.Causes),
    };
}
