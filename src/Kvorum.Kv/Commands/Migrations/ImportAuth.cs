namespace Kvorum.Kv;

/// <summary>
/// Replaces all users and roles with those of the migration's source, and enables or disables authentication to match
/// the source. It revokes all tokens.
/// </summary>
/// <param name="Auth">
/// The source's users and roles. Its tokens and member secret are left out of the encoded command.
/// </param>
internal sealed record ImportAuth(AuthState Auth) : MigrationCommand
{
    internal override CommandKind Kind => CommandKind.ImportAuth;

    internal override int BodySize => Records.Sum(record => 2 + 4 + record.Id.Length + record.Content.Length) + 2;

    internal override bool IsWellFormed => true;

    private IEnumerable<AuthRecord> Records => AuthRecord.All(Auth.With(memberSecret: 0, tokens: TokenMap.Of([])));

    internal static ImportAuth? Read(ref ByteReader input)
    {
        var loader = new AuthLoader();
        var hasRecords = false;
        try
        {
            for (int idLength; (idLength = input.U16()) > 0; hasRecords = true)
            {
                var length = input.Length(AuthRecord.ContentBytesMax);
                loader.Add(input.Span(idLength), input.Span(length));
            }

            return hasRecords && loader.Build() is { TokenCount: 0 } auth && auth.MemberSecret == 0 ? new(auth) : null;
        }
        catch (EngineCorruptException)
        {
            return null;
        }
    }

    internal override void WriteBody(ref ByteWriter output)
    {
        foreach (var (id, content) in Records)
        {
            output.U16(id.Length);
            output.Length(content.Length);
            output.Bytes(id);
            output.Bytes(content);
        }

        output.U16(0);
    }

    private protected override bool TryApply(KvTransaction kv)
    {
        if (kv.Migration is not { IsActive: true })
        {
            return false;
        }

        // After the initial copy, ignore an auth state that is older than the current one. The process that mirrors
        // the source may still send such a state after the cut-over has imported a newer one.
        if (kv.Migration.Phase is MigrationPhase.Copying || Auth.Revision >= kv.Auth.State.Revision)
        {
            kv.Auth.Replace(Auth);
        }

        return true;
    }
}
