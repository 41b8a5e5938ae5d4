namespace Kvorum.Server;

/// <summary>Who may call a route or method while authentication is on. Keys are checked per operation.</summary>
internal enum Access
{
    /// <summary>Anybody, without credentials.</summary>
    Open,

    /// <summary>
    /// Like <see cref="User"/>, for status that contains no keys. Operators need it for recovery, so a node that cannot
    /// confirm the current users and roles checks against those in its own log.
    /// </summary>
    Status,

    /// <summary>Any user, or another member.</summary>
    User,

    /// <summary>Another member, or a user with the root role.</summary>
    Member,

    /// <summary>A user with the root role.</summary>
    Root,
}
