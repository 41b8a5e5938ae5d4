namespace Kvorum.Server.Doctor;

/// <summary>
/// Advice for a command that was pointed at an embedding application's port, which has a route prefix and often no
/// gRPC.
/// </summary>
internal static class EmbeddedAdvice
{
    public const string Text =
        "If this is an application with an embedded node, give the node a client port in AddKvorum, such as "
        + "options.ClientUrls.Add(new(\"http://127.0.0.1:2379\")), and pass that URL to --endpoints.";
}
