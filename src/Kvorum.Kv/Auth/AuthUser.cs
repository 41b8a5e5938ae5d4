namespace Kvorum.Kv;

/// <summary>
/// A user with the permissions of its roles. Immutable: a change to the user or one of its roles makes a new instance.
/// </summary>
internal sealed class AuthUser
{
    private readonly AuthRole[] _resolved;

    /// <summary>Creates a user to pass to <see cref="AuthState.Create"/>, which resolves the role names.</summary>
    public AuthUser(string name, string? passwordHash, IEnumerable<string> roles, ulong credentialRevision)
        : this(name, passwordHash, [.. roles.Distinct().Order(NameOrder.Instance)], credentialRevision, [])
    {
    }

    private AuthUser(
        string name, string? passwordHash, IReadOnlyList<string> roles, ulong credentialRevision, AuthRole[] resolved)
    {
        Name = name;
        PasswordHash = passwordHash;
        Roles = roles;
        CredentialRevision = credentialRevision;
        _resolved = resolved;
        IsRoot = roles.Contains(AuthRole.Root);
        Bytes = 320 + (2 * (name.Length + (passwordHash?.Length ?? 0))) + roles.Sum(role => 48L + (2 * role.Length))
            + (resolved.Length > 1 ? AuthLimits.MergedBytes * resolved.Sum(role => role.Permissions.Count) : 0);
    }

    public string Name { get; }

    /// <summary>A bcrypt hash; null for a user who cannot log in with a password.</summary>
    public string? PasswordHash { get; }

    /// <summary>The names of the user's roles, sorted by their UTF-8 bytes.</summary>
    public IReadOnlyList<string> Roles { get; }

    /// <summary>Whether the user holds the root role.</summary>
    public bool IsRoot { get; }

    /// <summary>The auth revision of the user's creation or last password change.</summary>
    public ulong CredentialRevision { get; }

    /// <summary>The readable keys as sorted, disjoint ranges. Each has a non-empty range end.</summary>
    public IEnumerable<KeyPermission> Readable => IsRoot
        ? [new KeyPermission(KeyAccess.Read, new byte[1], new byte[1])]
        : ReadableKeys.ToPermissions(KeyAccess.Read);

    /// <summary>
    /// The estimated memory that this user occupies, which counts against <see cref="AuthLimits.BytesMax"/>. A user
    /// with only one role needs no memory for its own sets of permitted keys, because it shares the role's sets.
    /// </summary>
    internal long Bytes { get; }

    internal KeySet ReadableKeys => field ??= KeySet.Union(Array.ConvertAll(_resolved, role => role.ReadableKeys));

    private KeySet WritableKeys => field ??= KeySet.Union(Array.ConvertAll(_resolved, role => role.WritableKeys));

    /// <summary>Whether the user's roles together cover a key, or all of a range. Logarithmic time.</summary>
    /// <param name="end">etcd's range_end, as in <see cref="KeyPermission.End"/>.</param>
    public bool Permits(KeyAccess access, ReadOnlySpan<byte> key, ReadOnlySpan<byte> end) => IsRoot
        || (((access & KeyAccess.Read) == 0 || ReadableKeys.Covers(key, end))
            && ((access & KeyAccess.Write) == 0 || WritableKeys.Covers(key, end)));

    /// <summary>
    /// Whether the user may run a command. For a transaction, both branches are checked. Permissions on the keys that
    /// are attached to a lease are not checked here, but only when the command is applied.
    /// </summary>
    public bool Permits(Command command) => Permits(command, leases: null);

    internal bool Permits(Command? command, LeaseTable? leases) => IsRoot || command switch
    {
        Put put => PermitsPut(put.Key.Span, put.ReturnPrevious, leases?.Find(put.Lease)),
        Append append => Permits(KeyAccess.Write, append.Key.Span, default),
        DeleteRange delete => Permits(ToWrite(delete.ReturnPrevious), delete.Key.Span, delete.RangeEnd.Span),
        Txn txn => PermitsTxn(txn, leases),
        LeaseRenew renew => PermitsLease(leases?.Find(renew.Id)),
        LeaseRevoke revoke => PermitsLease(leases?.Find(revoke.Id)),
        LeaseGrant or TokenChange { Action: not TokenAction.SetMemberSecret } => true,
        _ => false,
    };

    internal bool PermitsPut(ReadOnlySpan<byte> key, bool returnsPrevious, Lease? lease) =>
        IsRoot || (Permits(ToWrite(returnsPrevious), key, default) && PermitsLease(lease));

    internal AuthUser WithRoles(IEnumerable<string> roles) => new(Name, PasswordHash, roles, CredentialRevision);

    internal AuthUser Resolve(NameTable<AuthRole> roles) => new(
        Name, PasswordHash, Roles, CredentialRevision, [.. Roles.Select(name => roles.Find(name)).OfType<AuthRole>()]);

    private static KeyAccess ToWrite(bool returnsPrevious) => returnsPrevious ? KeyAccess.ReadWrite : KeyAccess.Write;

    private bool PermitsLease(Lease? lease) => lease is null || WritableKeys.Covers(lease.Keys);

    private bool PermitsTxn(Txn txn, LeaseTable? leases) =>
        txn.Compares.All(compare => Permits(KeyAccess.Read, compare.Key.Span, compare.RangeEnd.Span))
        && txn.Then.Concat(txn.Else).All(operation => operation.Range is { } range
            ? Permits(KeyAccess.Read, range.Key.Span, range.RangeEnd.Span)
            : Permits(operation.Command, leases));
}
