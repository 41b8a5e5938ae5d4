namespace Kvorum.Kv;

/// <summary>Encodes and decodes commands. The layout is in docs/internals/formats.md.</summary>
internal static class CommandCodec
{
    internal const byte Version = 1;

    private const int EnvelopeBytes = 3;
    private const int StampBytes = 24;

    /// <summary>Exact encoded size in bytes.</summary>
    public static int Size(Command command) =>
        EnvelopeBytes + (command.Session is null ? 0 : StampBytes) + command.BodySize
        + (command.Identity is { IsTrusted: false } sender ? ShortText.Size(sender.User) + 8 : 0);

    /// <summary>Writes exactly <see cref="Size"/> bytes.</summary>
    /// <remarks>
    /// <paramref name="output"/> must have that length, and the command must pass <see cref="CommandValidation"/>.
    /// </remarks>
    public static void Encode(Command command, Span<byte> output)
    {
        var writer = new ByteWriter(output);
        writer.U8(Version);
        writer.U8((byte)command.Kind);
        var sender = command.Identity is null ? 0
            : command.Identity.IsTrusted ? CommandFlags.Trusted : CommandFlags.User;
        writer.U8((byte)(command.BodyFlags | sender | (command.Session is null ? 0 : CommandFlags.Session)));
        if (command.Session is { } stamp)
        {
            writer.U128(stamp.Client);
            writer.U64(stamp.Sequence);
        }

        if (command.Identity is { IsTrusted: false } identity)
        {
            writer.Text(identity.User);
            writer.U64(identity.Revision);
        }

        command.WriteBody(ref writer);
    }

    /// <summary>
    /// Decodes a command, whose byte fields are slices of <paramref name="input"/>. Returns false if the input is
    /// malformed.
    /// </summary>
    public static bool TryDecode(ReadOnlyMemory<byte> input, out Command? command)
    {
        var reader = new ByteReader(input);
        var envelope = ReadEnvelope(ref reader);
        command = ReadBody(envelope.Kind, envelope.BodyFlags, ref reader, depth: 0);
        if (command is null || !reader.IsComplete)
        {
            command = null;
            return false;
        }

        if (envelope.Flags != envelope.BodyFlags)
        {
            command = command with { Session = envelope.Session, Identity = envelope.Identity };
        }

        return true;
    }

    internal static CommandEnvelope ReadEnvelope(ref ByteReader input)
    {
        var version = input.U8();
        if (version != Version)
        {
            input.Fail();
        }

        var kind = (CommandKind)input.U8();
        var flags = (CommandFlags)input.U8();
        SessionStamp? session = null;
        if ((flags & CommandFlags.Session) != 0)
        {
            session = new SessionStamp(input.U128(), input.U64());
            if (session.Value.Sequence == 0)
            {
                input.Fail();
            }
        }

        if ((flags & CommandFlags.User) == 0)
        {
            return new CommandEnvelope(kind, flags, session, default, 0);
        }

        if ((flags & CommandFlags.Trusted) != 0)
        {
            input.Fail();
        }

        return new CommandEnvelope(kind, flags, session, input.TextBytes(), input.U64());
    }

    /// <summary>Decodes a command's body. Returns null for an unknown kind or flag.</summary>
    internal static Command? ReadBody(CommandKind kind, CommandFlags flags, ref ByteReader input, int depth) =>
        kind switch
        {
            CommandKind.Put when Allows(Put.FlagsAllowed, flags) => Put.Read(ref input, flags),
            CommandKind.Append when Allows(Append.FlagsAllowed, flags) => Append.Read(ref input),
            CommandKind.DeleteRange when Allows(DeleteRange.FlagsAllowed, flags) => DeleteRange.Read(ref input, flags),
            CommandKind.Txn when Allows(Txn.FlagsAllowed, flags) => Txn.Read(ref input, depth + 1),
            CommandKind.Compact when Allows(Compact.FlagsAllowed, flags) => Compact.Read(ref input, flags),
            CommandKind.LeaseGrant when Allows(LeaseGrant.FlagsAllowed, flags) => LeaseGrant.Read(ref input),
            CommandKind.LeaseRenew when Allows(LeaseRenew.FlagsAllowed, flags) => LeaseRenew.Read(ref input),
            CommandKind.LeaseRevoke when Allows(LeaseRevoke.FlagsAllowed, flags) => LeaseRevoke.Read(ref input),
            CommandKind.LeaseExpire when Allows(LeaseExpire.FlagsAllowed, flags) => LeaseExpire.Read(ref input),
            CommandKind.LeaseCheckpoint when Allows(LeaseCheckpoint.FlagsAllowed, flags) =>
                LeaseCheckpoint.Read(ref input),
            CommandKind.SetAlarm when Allows(SetAlarm.FlagsAllowed, flags) => SetAlarm.Read(ref input),
            CommandKind.ExpireSessions when Allows(ExpireSessions.FlagsAllowed, flags) =>
                ExpireSessions.Read(ref input, flags),
            CommandKind.SetClusterVersion when Allows(SetClusterVersion.FlagsAllowed, flags) =>
                SetClusterVersion.Read(ref input),
            CommandKind.AuthChange when flags is CommandFlags.None => AuthChange.Read(ref input),
            CommandKind.TokenChange when flags is CommandFlags.None => TokenChange.Read(ref input),
            CommandKind.SetMigration when flags is CommandFlags.None => SetMigration.Read(ref input),
            CommandKind.ImportRows when flags is CommandFlags.None => ImportRows.Read(ref input),
            CommandKind.ImportAuth when flags is CommandFlags.None => ImportAuth.Read(ref input),
            CommandKind.SetQuota when flags is CommandFlags.None => SetQuota.Read(ref input),
            _ => null,
        };

    private static bool Allows(CommandFlags allowed, CommandFlags flags) => (flags & ~allowed) == 0;
}
