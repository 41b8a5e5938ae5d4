namespace Kvorum.Kv;

/// <summary>
/// The outcome of a command. Any status but <see cref="Ok"/> means that nothing changed. The numbers are stored in
/// snapshots and must not change.
/// </summary>
public enum CommandStatus : byte
{
    Ok = 0,

    /// <summary>Append: the value is not a JSON array of strings.</summary>
    NotAList = 1,

    /// <summary>Append: the list would exceed <see cref="KvLimits.ValueBytesMax"/>.</summary>
    ValueTooLarge = 2,

    /// <summary>The revision was compacted already.</summary>
    Compacted = 3,

    /// <summary>The revision is in the future.</summary>
    FutureRevision = 4,

    /// <summary>
    /// The session has expired or never existed. An earlier attempt may have been applied, so do not resend the command
    /// blindly.
    /// </summary>
    UnknownSession = 5,

    /// <summary>
    /// The sequence number is older than those for which the session keeps responses. The command is not run, and any
    /// earlier response to it has been discarded.
    /// </summary>
    SequenceTooOld = 6,

    /// <summary>A different command has already used this sequence number.</summary>
    SequenceReused = 7,

    /// <summary>A transaction writes one key twice (etcd: duplicate key given in txn request).</summary>
    DuplicateKey = 8,

    /// <summary>A put asked to keep the value or lease of a key that does not exist.</summary>
    KeyNotFound = 9,

    /// <summary>A lease with this id already exists.</summary>
    LeaseExists = 10,

    /// <summary>The lease never existed, has expired or was revoked.</summary>
    LeaseNotFound = 11,

    /// <summary>The lease limit is reached (<see cref="KvOptions.LeasesMax"/>).</summary>
    TooManyLeases = 12,

    /// <summary>
    /// An alarm (<see cref="AlarmKind.SpaceExceeded"/>) blocks commands that enlarge the state. This status is not
    /// recorded in the session, so a retry runs once the alarm is cleared.
    /// </summary>
    SpaceExceeded = 13,

    /// <summary>
    /// An alarm (<see cref="AlarmKind.Corrupt"/>) blocks the command; leases still renew and expire. This status is not
    /// recorded in the session, so a retry runs once the alarm is cleared.
    /// </summary>
    ClusterCorrupt = 14,

    /// <summary>The limit of 1,024 alarms is reached.</summary>
    TooManyAlarms = 15,

    /// <summary>
    /// The requested rows do not fit in one response. The command is refused before it is proposed, so applying a log
    /// entry never produces this status.
    /// </summary>
    ResponseTooLarge = 16,

    /// <summary>
    /// The node lacks the memory for the tombstones that the delete would create. The command is refused before it is
    /// proposed.
    /// </summary>
    DeleteTooLarge = 17,

    /// <summary>Authentication cannot be enabled without a user named root.</summary>
    RootUserMissing = 18,

    /// <summary>Authentication cannot be enabled until the user root holds the root role.</summary>
    RootRoleMissing = 19,

    UserExists = 20,

    /// <summary>A new user has no name, or authentication is on and the command names no sender.</summary>
    UserEmpty = 21,

    UserNotFound = 22,

    RoleExists = 23,

    RoleNotFound = 24,

    /// <summary>A new role has no name.</summary>
    RoleEmpty = 25,

    /// <summary>A grant or revocation names no permission.</summary>
    PermissionMissing = 26,

    /// <summary>
    /// The sender lacks a permission. This status is not recorded in the session, so a retry is checked again.
    /// </summary>
    PermissionDenied = 27,

    RoleNotGranted = 28,

    PermissionNotGranted = 29,

    AuthNotEnabled = 30,

    /// <summary>
    /// The change would remove the root user, the root role or that user's grant of it while authentication is on. Also
    /// returned for an invalid name or key range, or if the cluster version is too old for authentication.
    /// </summary>
    InvalidAuthChange = 31,

    /// <summary>
    /// The sender's credentials are outdated: since they were verified, the user's password was changed, or the user
    /// was deleted and created again.
    /// </summary>
    AuthRevisionOld = 32,

    /// <summary>The change would exceed <see cref="AuthLimits"/>.</summary>
    AuthLimitExceeded = 33,

    /// <summary>
    /// The store refuses writes until its <see cref="Migration"/> is finished. This status is not recorded in the
    /// session, so a later retry can run.
    /// </summary>
    Migrating = 34,

    /// <summary>
    /// A <see cref="MigrationCommand"/> is not allowed in the store's current state or migration phase.
    /// </summary>
    MigrationRefused = 35,

    /// <summary>
    /// The command would exceed a <see cref="Quota"/>, and <see cref="CommandResult.Detail"/> is the
    /// <see cref="QuotaExcess"/>. This status is not recorded in the session, so a later retry can run.
    /// </summary>
    QuotaExceeded = 36,

    /// <summary>There are already <see cref="Quota.CountMax"/> quotas.</summary>
    TooManyQuotas = 37,
}
