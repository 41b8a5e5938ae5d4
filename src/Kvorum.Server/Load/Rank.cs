namespace Kvorum.Server;

/// <summary>What a <see cref="Tenant"/> may claim when a pool is full.</summary>
internal enum Rank
{
    /// <summary>Authentication is off, so callers cannot be told apart: first come, first served.</summary>
    Unranked,

    /// <summary>Its connections give way to those of any user.</summary>
    Anonymous,

    User,

    /// <summary>A user with the root role, or another member.</summary>
    Root,
}
