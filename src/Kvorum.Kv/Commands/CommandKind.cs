namespace Kvorum.Kv;

/// <summary>The type of a command. The values are stored in the log, so they are never changed or reused.</summary>
internal enum CommandKind : byte
{
    Put = 1,
    Append = 2,
    DeleteRange = 3,
    Txn = 4,
    Compact = 5,
    ExpireSessions = 6,
    LeaseGrant = 7,
    LeaseRenew = 8,
    LeaseRevoke = 9,
    LeaseExpire = 10,
    SetAlarm = 11,
    LeaseCheckpoint = 12,
    SetClusterVersion = 13,
    AuthChange = 14,
    TokenChange = 15,
    SetMigration = 16,
    ImportRows = 17,
    ImportAuth = 18,
    SetQuota = 19,
}

/// <summary>
/// The bits of a command's flags byte. docs/internals/formats.md lists which bits are valid for each kind of command.
/// </summary>
[Flags]
internal enum CommandFlags : byte
{
    None = 0,

    /// <summary>
    /// The command's three-byte header is followed by a session id and sequence number (<c>SessionStamp</c>).
    /// </summary>
    Session = 1,

    ReturnPrevious = 2,

    /// <summary>The body starts with a lease id.</summary>
    Lease = 4,

    /// <summary>Put: keeps the key's current value (etcd's ignore_value).</summary>
    KeepsValue = 8,

    /// <summary>Put: keeps the key's current lease (etcd's ignore_lease).</summary>
    KeepsLease = 16,

    /// <summary>A user name and an auth revision precede the body.</summary>
    User = 32,

    /// <summary>
    /// The sender is <see cref="AuthIdentity.Trusted"/>. It cannot be combined with <see cref="User"/>.
    /// </summary>
    Trusted = 64,

    /// <summary>For a Compact command: a member, not a client, proposed the compaction to free space.</summary>
    Trim = 128,

    /// <summary>For a Put command: the body contains a time to live, after the lease id if there is one.</summary>
    Ttl = Trim,

    /// <summary>
    /// For an ExpireSessions command: expire sessions only of users whose sessions use at least the average amount of
    /// memory per user.
    /// </summary>
    Fair = Trim,
}
