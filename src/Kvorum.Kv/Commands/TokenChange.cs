namespace Kvorum.Kv;

/// <summary>The operation of a <see cref="TokenChange"/>. The numeric values are stored in the log.</summary>
internal enum TokenAction : byte
{
    /// <summary>Adds a login token for the user who sent the command, and removes expired tokens.</summary>
    Issue = 0,

    /// <summary>Postpones a token's expiry, if it exists.</summary>
    Extend = 1,

    Revoke = 2,

    /// <summary>
    /// Stores the digest as the <see cref="AuthState.MemberSecret"/>, unless one is set. Users are denied this action.
    /// </summary>
    SetMemberSecret = 3,
}

/// <summary>
/// Changes a login token of the user who sent the command. The node itself (<c>AuthIdentity.Trusted</c>) may extend or
/// revoke any user's token. The auth revision is unchanged. <see cref="CommandResult.Count"/> is 1 if the token
/// existed. Needs <see cref="ClusterVersion.Authentication"/>.
/// </summary>
/// <param name="Now">The time on the proposing node. Like <c>ExpiresAt</c>, it is in Unix milliseconds.</param>
internal sealed record TokenChange(TokenAction Action, UInt128 Digest, long Now = 0, long ExpiresAt = 0) : Command
{
    internal override CommandKind Kind => CommandKind.TokenChange;

    internal override CommandFlags BodyFlags => CommandFlags.None;

    internal override int BodySize => 1 + 16 + 8 + 8;

    /// <summary>Describes the command without revealing the token's digest.</summary>
    public override string ToString() => $"{nameof(TokenChange)} {{ Action = {Action} }}";

    internal static TokenChange Read(ref ByteReader input) =>
        new((TokenAction)input.U8AtMost((byte)TokenAction.SetMemberSecret), input.U128(), input.I64(), input.I64());

    internal override void WriteBody(ref ByteWriter output)
    {
        output.U8((byte)Action);
        output.U128(Digest);
        output.I64(Now);
        output.I64(ExpiresAt);
    }

    internal override CommandResult Apply(KvTransaction kv)
    {
        var auth = kv.Auth;
        var token = kv.Auth.State.FindToken(Digest);
        var status = Action switch
        {
            TokenAction.SetMemberSecret => kv.User is not null ? CommandStatus.PermissionDenied
                : kv.ClusterVersion < ClusterVersion.Authentication ? CommandStatus.InvalidAuthChange
                : auth.State.MemberSecret == 0 ? auth.SetMemberSecret(Digest) : CommandStatus.Ok,
            _ when !auth.State.IsEnabled => CommandStatus.AuthNotEnabled,
            _ when token is { } held && kv.User is { } user && held.User != user.Name => CommandStatus.PermissionDenied,
            _ => Change(auth, token, kv.User),
        };
        return new CommandResult(status, kv.Revision, status is CommandStatus.Ok && token is not null ? 1 : 0);
    }

    private CommandStatus Change(AuthTable auth, AuthToken? token, AuthUser? sender)
    {
        if (token is var (user, expiresAt))
        {
            auth.SetToken(Digest, Action is TokenAction.Revoke ? null : new(user, Math.Max(expiresAt, ExpiresAt)));
        }
        else if (Action is TokenAction.Issue)
        {
            if (sender is null)
            {
                return CommandStatus.UserEmpty;
            }

            auth.EvictTokens(Now);
            auth.SetToken(Digest, new AuthToken(sender.Name, ExpiresAt));
        }

        return CommandStatus.Ok;
    }
}
