namespace Kvorum.Kv;

/// <summary>Publishes the current <see cref="AuthState"/>, reports changed records, and indexes tokens.</summary>
internal sealed class AuthTable(Action<AuthRecord> changed)
{
    private readonly SortedSet<(long ExpiresAt, UInt128 Digest)> _byExpiry = [];

    private readonly SortedDictionary<string, SortedSet<(long ExpiresAt, UInt128 Digest)>> _byUser =
        new(NameOrder.Instance);

    /// <summary>
    /// The auth revision at which each user was created, for users created since the state was loaded. It is not part
    /// of the replicated state.
    /// </summary>
    private readonly SortedDictionary<string, ulong> _createdAt = new(NameOrder.Instance);

    private volatile AuthState _state = AuthState.Empty;

    /// <summary>The current state. Thread-safe.</summary>
    public AuthState State => _state;

    /// <summary>
    /// Replaces the whole auth state atomically, so that no reader sees an intermediate state in which authentication
    /// is off.
    /// </summary>
    public void Load(AuthState state)
    {
        _byExpiry.Clear();
        _byUser.Clear();
        _createdAt.Clear();
        foreach (var (digest, token) in state.Tokens.All)
        {
            Index(digest, token);
        }

        _state = state;
    }

    /// <summary>
    /// Replaces the users, roles and settings with those of the given state, which must have no tokens. The secret that
    /// cluster members use to authenticate each other is kept.
    /// </summary>
    public void Replace(AuthState state)
    {
        state = state.With(memberSecret: _state.MemberSecret);
        var deletions = AuthRecord.All(_state).Select(record => record with { Content = [] });
        foreach (var record in deletions.Concat(AuthRecord.All(state)))
        {
            changed(record);
        }

        Load(state);
    }

    /// <summary>
    /// Returns the auth revision at which the user was created, or 0 if the user already existed when this table's
    /// state was loaded.
    /// </summary>
    public ulong CreatedAt(string name) => _createdAt.GetValueOrDefault(name);

    public CommandStatus Enable() => Publish(_state.With(isEnabled: true));

    public CommandStatus Disable() =>
        Publish(Drop(_state.With(isEnabled: false, revision: _state.Revision + 1), _byExpiry));

    public CommandStatus SetMemberSecret(UInt128 secret) => Publish(_state.With(memberSecret: secret));

    /// <param name="user">Null deletes the user. A deletion or a new password revokes the user's tokens.</param>
    public CommandStatus SetUser(string name, AuthUser? user)
    {
        var next = _state.WithUser(name, user);
        if (AuthLimits.Check(next, user is null ? [] : [user], []) is not null)
        {
            return CommandStatus.AuthLimitExceeded;
        }

        changed(AuthRecord.OfUser(name, user));
        if (user is null)
        {
            _createdAt.Remove(name);
        }
        else if (_state.FindUser(name) is null)
        {
            _createdAt[name] = next.Revision;
        }

        var keepsTokens = user?.CredentialRevision == _state.FindUser(name)?.CredentialRevision;
        return Publish(keepsTokens ? next : Drop(next, _byUser.GetValueOrDefault(name) ?? []));
    }

    /// <param name="role">Null deletes the role.</param>
    public CommandStatus SetRole(string name, AuthRole? role)
    {
        var next = _state.WithRole(name, role);
        if (AuthLimits.Check(next, [], role is null ? [] : [role]) is not null)
        {
            return CommandStatus.AuthLimitExceeded;
        }

        changed(AuthRecord.OfRole(name, role));
        foreach (var holder in role is null ? _state.Users.Where(user => user.Roles.Contains(name)) : [])
        {
            changed(AuthRecord.OfUser(holder.Name, next.FindUser(holder.Name)));
        }

        return Publish(next);
    }

    /// <summary>
    /// Removes expired tokens. If the table is still full, finds the user with the most tokens and removes that user's
    /// token that expires first.
    /// </summary>
    public void EvictTokens(long now)
    {
        _state = Drop(_state, _byExpiry.TakeWhile(token => token.ExpiresAt < now));
        if (_state.TokenCount >= AuthLimits.TokensMax && _byUser.Values.MaxBy(tokens => tokens.Count) is { } most)
        {
            SetToken(most.Min.Digest, null);
        }
    }

    /// <param name="token">Null deletes the token.</param>
    public void SetToken(UInt128 digest, AuthToken? token) => _state = WithToken(_state, digest, token);

    private CommandStatus Publish(AuthState next)
    {
        changed(AuthRecord.OfSettings(next));
        _state = next;
        return CommandStatus.Ok;
    }

    private AuthState Drop(AuthState state, IEnumerable<(long ExpiresAt, UInt128 Digest)> tokens) =>
        tokens.ToArray().Aggregate(state, (rest, token) => WithToken(rest, token.Digest, null));

    private AuthState WithToken(AuthState state, UInt128 digest, AuthToken? token)
    {
        changed(AuthRecord.OfToken(digest, token));
        if (state.FindToken(digest) is var (user, expiresAt))
        {
            _byExpiry.Remove((expiresAt, digest));
            _byUser[user].Remove((expiresAt, digest));
            if (_byUser[user].Count == 0)
            {
                _byUser.Remove(user);
            }
        }

        if (token is { } added)
        {
            Index(digest, added);
        }

        return state.With(tokens: state.Tokens.Set(digest, token));
    }

    private void Index(UInt128 digest, AuthToken token)
    {
        _byExpiry.Add((token.ExpiresAt, digest));
        _byUser.TryAdd(token.User, []);
        _byUser[token.User].Add((token.ExpiresAt, digest));
    }
}
