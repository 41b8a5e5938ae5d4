namespace Kvorum.Server.Health;

/// <summary>
/// Advice for a user who pointed a CLI command at the HTTP port of an application that embeds a node. That port serves
/// the node under a route prefix, and often has no gRPC.
/// </summary>
internal static class EmbeddedAdvice
{
    public const string Text =
        "If this is an application with an embedded node, give the node a client port in AddKvorum, such as "
        + "options.ClientUrls.Add(new(\"http://127.0.0.1:2379\")), and pass that URL to --endpoints.";
}
