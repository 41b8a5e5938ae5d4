namespace Kvorum.Server;

/// <summary>Who may call a route or method while authentication is on. Keys are checked per operation.</summary>
internal enum Access
{
    /// <summary>Anybody, without credentials.</summary>
    Open,

    /// <summary>
    /// The same as <see cref="User"/>, for status that holds no keys. An operator needs it to recover, so a node that
    /// does not know the current rules serves it by those in its log.
    /// </summary>
    Status,

    /// <summary>Any user, or another member.</summary>
    User,

    /// <summary>Another member, or a user with the root role.</summary>
    Member,

    /// <summary>A user with the root role.</summary>
    Root,
}
