namespace Kvorum.Server.Auth;

/// <summary>
/// Who may call a route or method while authentication is on. Key permissions are checked separately, for each
/// operation.
/// </summary>
internal enum Access
{
    /// <summary>Anybody, without credentials.</summary>
    Open,

    /// <summary>
    /// Any user or another member, for status information that contains no keys. Operators need it during an outage, so
    /// a node that cannot confirm the current users and roles uses the possibly stale ones in its own log. Over gRPC,
    /// any trusted client certificate is enough.
    /// </summary>
    Status,

    /// <summary>Any user, or another member.</summary>
    User,

    /// <summary>Another member, or a user with the root role.</summary>
    Member,

    /// <summary>A user with the root role.</summary>
    Root,
}
