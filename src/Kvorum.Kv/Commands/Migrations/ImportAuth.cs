namespace Kvorum.Kv;

/// <summary>
/// Replaces all users and roles, and whether they are enforced, by those of a migration's source. Revokes all tokens.
/// </summary>
/// <param name="Auth">Its tokens and member secret are not sent.</param>
public sealed record ImportAuth(AuthState Auth) : MigrationCommand
{
    public override CommandKind Kind => CommandKind.ImportAuth;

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

        // After the initial copy, ignore an older auth state: the process that follows the source may send one that
        // predates the cut-over's.
        if (kv.Migration.Phase is MigrationPhase.Copying || Auth.Revision >= kv.Auth.State.Revision)
        {
            kv.Auth.Replace(Auth);
        }

        return true;
    }
}
