namespace Kvorum.Server.Api.Grpc;

/// <summary>What a gRPC method needs of the node. <see cref="ReferralRules"/> decides by it.</summary>
internal enum Need
{
    /// <summary>Every call needs a leader.</summary>
    Leader,

    /// <summary>The node's own data can be enough. The handler tells if a request needs a leader.</summary>
    LocalState,

    /// <summary>A watch, which the node's own history can serve, although it shows no new change.</summary>
    History,

    /// <summary>A login, for which the passwords that the node knows can be enough.</summary>
    Passwords,

    /// <summary>
    /// Operators need the method to examine a node that cannot serve, or to save its data. The handler tells if a
    /// request needs a leader.
    /// </summary>
    Nothing,
}
