using Kvorum.Protocol.Grpc;

namespace Kvorum.Client;

/// <summary>Recognizes etcd's authentication errors, most of which differ only in their text.</summary>
internal static class AuthErrors
{
    public const string NotEnabled = "etcdserver: authentication is not enabled";

    private const string NoUser = "etcdserver: user name is empty";

    /// <summary>Whether the error means that the request had no effect, and may succeed with a new token.</summary>
    /// <remarks>
    /// The "invalid auth token" error is matched without its prefix, because etcd's maintenance calls use the prefix
    /// "auth" instead of "etcdserver".
    /// </remarks>
    public static bool NeedsLogin(string detail) => Is(detail, NoUser)
        || Is(detail, ": invalid auth token") || Is(detail, "etcdserver: revision of auth store is old");

    /// <summary>
    /// Converts an authentication or permission error to an exception; returns null for any other error. <c>detail</c>
    /// is a gRPC status message or a watch's cancel reason.
    /// </summary>
    public static KvorumRefusedException? RefusalOf(string detail, string what = "request") => detail switch
    {
        _ when detail.Contains(KvorumMetadata.AuthRequired, StringComparison.Ordinal) =>
            Unauthenticated(KvorumMetadata.AuthRequired),
        _ when Is(detail, NoUser) => Unauthenticated("The cluster requires a user name and a password."),
        _ when NeedsLogin(detail) => Unauthenticated($"The cluster rejected the credentials: {detail}."),
        _ when Is(detail, "authentication failed, invalid user ID or password") =>
            Unauthenticated("Authentication failed: invalid user name or password."),
        _ when Is(detail, ": permission denied") =>
            Denied($"Permission denied: no role of the user allows this {what}."),
        _ => null,
    };

    public static KvorumRefusedException Unauthenticated(string message) =>
        new(nameof(GrpcStatusCode.Unauthenticated), message)
        {
            Causes = message == KvorumMetadata.AuthRequired ? FailureCauses.AuthRequired : FailureCauses.None,
        };

    public static KvorumRefusedException Denied(string message) =>
        new(nameof(GrpcStatusCode.PermissionDenied), message);

    public static bool Is(string detail, string error) => detail.EndsWith(error, StringComparison.Ordinal);
}
