namespace Kvorum.Server.Load;

/// <summary>The priority of a user (<see cref="Tenant"/>) when a pool of the memory budget is full.</summary>
internal enum Rank
{
    /// <summary>Authentication is off, so callers cannot be told apart: first come, first served.</summary>
    Unranked,

    /// <summary>An unauthenticated client, whose connections are closed before any user's.</summary>
    Anonymous,

    User,

    /// <summary>A user with the root role, or another member.</summary>
    Root,
}
