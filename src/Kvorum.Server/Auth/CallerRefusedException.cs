using Kvorum.Node;
using Kvorum.Protocol.Grpc;

namespace Kvorum.Server.Auth;

internal enum Refusal
{
    None,
    NoCredentials,
    InvalidToken,
    WrongPassword,

    /// <summary>The user's password changed while the request was in flight.</summary>
    CredentialsChanged,
    PermissionDenied,
    TooManyLogins,

    /// <summary>The node is configured to require authentication, but authentication is not enabled.</summary>
    AuthRequired,
}

internal sealed class CallerRefusedException(Refusal refusal) : KvorumException(MessageOf(refusal))
{
    public Refusal Refusal { get; } = refusal;

    public override bool IsSafeToRetry => true;

    private static string MessageOf(Refusal refusal) => refusal switch
    {
        Refusal.NoCredentials => "Authentication is enabled: send a user and password (Basic) or a token (Bearer).",
        Refusal.AuthRequired => KvorumMetadata.AuthRequired,
        Refusal.InvalidToken => "The token is malformed, expired or revoked. Log in again.",
        Refusal.WrongPassword => "The user name or password is wrong.",
        Refusal.CredentialsChanged => "The user's credentials have changed. Log in again.",
        Refusal.TooManyLogins => "Too many login attempts from this address. Retry in a few seconds.",
        _ => "Permission denied. Nothing was changed.",
    };
}
