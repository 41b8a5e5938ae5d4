namespace Kvorum.Server;

/// <summary>Who may call a route or method while authentication is on. Keys are checked per operation.</summary>
internal enum Access
{
    /// <summary>Anybody, without credentials.</summary>
    Open,

    /// <summary>Any user, or another member.</summary>
    User,

    /// <summary>Another member, or a user with the root role.</summary>
    Member,

    /// <summary>A user with the root role.</summary>
    Root,
}
