using Kvorum.Server.Documents;

namespace Kvorum.Server.Health;

/// <summary>Diagnoses ways to bypass authentication, and nodes that accept certificates which others reject.</summary>
internal static class AuthFindings
{
    private static readonly Finding[] Known =
    [
        new(
            Severity.Weak, "peer-port-open",
            "anyone who reaches the peer port can read and write all data without logging in",
            "Use https:// peer URLs with --peer-trusted-ca-file, and a CA that issues no client certificates."),
        new(
            Severity.Weak, "peer-ca-shared", "any client's certificate is also accepted on the peer port",
            "Use a separate CA for --peer-trusted-ca-file, or set --peer-cert-allowed-cn."),
        new(
            Severity.Weak, "mirror-open", "the Redis mirror holds all keys and is declared public",
            "Require a password or a client certificate in Redis, and put it into --mirror in place of public=true."),
        new(
            Severity.Weak, "credentials-in-clear-text", "passwords and tokens cross the network unencrypted",
            "Use https:// in --listen-client-urls."),
        new(
            Severity.Weak, "audit-log-failing", "the audit log cannot be written",
            "Check the permissions and free space of --audit-log; the node's log has the error."),
        new(
            Severity.Advice, "embedded-code-trusted", "the application that embeds the node bypasses all permissions",
            "Run applications that need only some keys as clients."),
    ];

    public static IEnumerable<Finding> Of(Checkup checkup) => Bypasses(checkup).Concat(LaxerChecks(checkup));

    /// <summary>
    /// Finds nodes with weaker certificate checks than the rest. One such node is enough to expose all data.
    /// </summary>
    private static IEnumerable<Finding> LaxerChecks(Checkup checkup)
    {
        NodeReport[] nodes = [.. checkup.Responding.Select(node => node.Now).Where(node => node.TlsChecks is not null)];
        foreach (var flag in nodes.SelectMany(node => node.TlsChecks?.Keys ?? []).Distinct())
        {
            var strictest = nodes.OrderByDescending(Count).First();
            string[] laxer = [.. nodes.Where(node => Count(node) < Count(strictest)).Select(node => node.Title)];
            if (laxer.Length > 0)
            {
                yield return new Finding(
                    Severity.Weak, "tls-checks-differ",
                    $"Callers that {strictest.Title} refuses because of --{flag} are admitted by "
                        + $"{string.Join(", ", laxer)}.",
                    $"Give every node the same --{flag}. If it names a file, copy that to every node.")
                {
                    Nodes = laxer,
                };
            }

            long Count(NodeReport node) => node.TlsChecks?.GetValueOrDefault(flag) ?? 0;
        }
    }

    private static IEnumerable<Finding> Bypasses(Checkup checkup) =>
        from finding in Known
        let names = checkup.Responding.Where(node => node.Now.AuthWarnings?.Contains(finding.Code) == true)
            .Select(node => node.Name).ToArray()
        where names.Length > 0
        select finding with
        {
            What = $"Authentication is on, but on {string.Join(", ", names)} {finding.What}.",
            Nodes = names,
        };
}
