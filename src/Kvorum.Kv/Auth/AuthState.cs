namespace Kvorum.Kv;

/// <summary>The user and expiry of a login token. Of the token itself, only a digest is replicated.</summary>
/// <param name="ExpiresAt">Unix time in milliseconds.</param>
internal readonly record struct AuthToken(string User, long ExpiresAt);

/// <summary>Users, roles and tokens at one log index. Immutable, so any thread may use it.</summary>
internal sealed class AuthState
{
    private NameTable<AuthUser> _users = new([], []);
    private NameTable<AuthRole> _roles = new([], []);

    private AuthState()
    {
    }

    /// <summary>The state of a new store.</summary>
    public static AuthState Empty { get; } = new();

    public bool IsEnabled { get; private set; }

    /// <summary>
    /// The auth revision. As in etcd, it starts at 1, and increases whenever a user or role changes or authentication
    /// is disabled.
    /// </summary>
    public ulong Revision { get; private set; } = 1;

    /// <summary>The secret with which members authenticate on each other's client ports; 0 until it is set.</summary>
    public UInt128 MemberSecret { get; private set; }

    /// <summary>The users, sorted by the UTF-8 bytes of their names.</summary>
    public IEnumerable<AuthUser> Users => _users.Items;

    /// <summary>The roles, sorted by the UTF-8 bytes of their names.</summary>
    public IEnumerable<AuthRole> Roles => _roles.Items;

    public int TokenCount => Tokens.Count;

    internal int UserCount => _users.Items.Count;

    internal int RoleCount => _roles.Items.Count;

    /// <summary>The estimated memory of all users and roles. Each change adjusts it.</summary>
    internal long Bytes { get; private set; }

    internal TokenMap Tokens { get; private set; } = TokenMap.Of([]);

    /// <summary>Builds a state without tokens from stored users and roles.</summary>
    /// <exception cref="ArgumentException">
    /// The users and roles are inconsistent or exceed <see cref="AuthLimits"/>.
    /// </exception>
    public static AuthState Create(
        bool isEnabled, ulong revision, IEnumerable<AuthUser> users, IEnumerable<AuthRole> roles)
    {
        var state = Empty.With(isEnabled, revision);
        state._roles = TableOf(roles, role => role.Name);
        state._users = TableOf(users.Select(user => user.Resolve(state._roles)), user => user.Name);
        state.Bytes = state.Users.Sum(user => user.Bytes) + state.Roles.Sum(role => role.Bytes);
        return (AuthLimits.Check(state, state.Users, state.Roles) ?? state.FindInconsistency()) is { } problem
            ? throw new ArgumentException(problem)
            : state;
    }

    public AuthUser? FindUser(string name) => _users.Find(name);

    public AuthRole? FindRole(string name) => _roles.Find(name);

    /// <summary>Finds a token by its digest. It may have expired, because the state machine has no clock.</summary>
    public AuthToken? FindToken(UInt128 digest) => Tokens.Find(digest);

    internal AuthUser? FindUser(ReadOnlySpan<byte> utf8Name)
    {
        Span<char> name = stackalloc char[Math.Min(utf8Name.Length, AuthLimits.NameBytesMax)];
        return _users.Find(name[..System.Text.Encoding.UTF8.GetChars(utf8Name, name)]);
    }

    internal AuthState With(
        bool? isEnabled = null, ulong? revision = null, UInt128? memberSecret = null, TokenMap? tokens = null) => new()
        {
            _users = _users,
            _roles = _roles,
            Bytes = Bytes,
            IsEnabled = isEnabled ?? IsEnabled,
            Revision = revision ?? Revision,
            MemberSecret = memberSecret ?? MemberSecret,
            Tokens = tokens ?? Tokens,
        };

    /// <summary>
    /// Returns the state at the next auth revision, with the user added, replaced or (if null) deleted.
    /// </summary>
    internal AuthState WithUser(string name, AuthUser? user)
    {
        var next = With(revision: Revision + 1);
        next._users = _users.Set(name, user?.Resolve(_roles));
        next.Bytes += (next.FindUser(name)?.Bytes ?? 0) - (FindUser(name)?.Bytes ?? 0);
        return next;
    }

    /// <summary>
    /// Returns the state at the next auth revision, with the role added or replaced. Null deletes the role and revokes
    /// it from all users.
    /// </summary>
    internal AuthState WithRole(string name, AuthRole? role)
    {
        var next = With(revision: Revision + 1);
        next._roles = _roles.Set(name, role);
        next.Bytes += (role?.Bytes ?? 0) - (FindRole(name)?.Bytes ?? 0);
        next._users = _users.Map(user => user.Roles.Contains(name)
            ? Update(user)
            : user);
        return next;

        AuthUser Update(AuthUser holder)
        {
            var updated = (role is null ? holder.WithRoles(holder.Roles.Except([name])) : holder).Resolve(next._roles);
            next.Bytes += updated.Bytes - holder.Bytes;
            return updated;
        }
    }

    private string? FindInconsistency() =>
        Revision is 0 or > long.MaxValue ? "the auth revision is out of range"
        : Users.Any(user => user.CredentialRevision > Revision) ? "a user is newer than the auth revision"
        : IsEnabled && FindUser(AuthRole.Root) is not { IsRoot: true } ? "authentication is on without a root user"
        : !Roles.All(role => role.Permissions.All(permission => permission.IsEncodable)) ? "a permission is too long"
        : Users.SelectMany(user => user.Roles.Select(AuthLimits.CheckName)
                .Append(ShortText.Check("password hash", user.PasswordHash ?? "")))
            .FirstOrDefault(problem => problem is not null);

    /// <exception cref="ArgumentException">A name is invalid or occurs twice.</exception>
    private static NameTable<T> TableOf<T>(IEnumerable<T> source, Func<T, string> nameOf)
        where T : class
    {
        T[] sorted = [.. source.OrderBy(nameOf, NameOrder.Instance)];
        string[] keys = [.. sorted.Select(nameOf)];
        var problem = keys.Contains("") || keys.Distinct().Count() < keys.Length
            ? "a name is empty or occurs twice"
            : keys.Select(AuthLimits.CheckName).FirstOrDefault(found => found is not null);
        return problem is null ? new(keys, sorted) : throw new ArgumentException(problem);
    }
}
