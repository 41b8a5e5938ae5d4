namespace Kvorum.Kv;

/// <summary>
/// Appends one item to a list of strings (a JSON array in UTF-8), and creates the list if the key is missing. If the
/// value is not such a list, the command fails with <see cref="CommandStatus.NotAList"/>.
/// </summary>
/// <param name="Item">
/// The item as UTF-8 text, not JSON-quoted. <see cref="CommandValidation"/> rejects invalid UTF-8 before the proposal.
/// The state machine returns <see cref="CommandStatus.NotAList"/> for it, because the result would not be a list of
/// strings.
/// </param>
public sealed record Append(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Item) : Command
{
    internal const CommandFlags FlagsAllowed = CommandFlags.None;

    internal override CommandKind Kind => CommandKind.Append;

    internal override CommandFlags BodyFlags => CommandFlags.None;

    internal override int BodySize => 2 + 4 + Key.Length + Item.Length;

    internal override void WriteBody(ref ByteWriter output)
    {
        output.U16(Key.Length);
        output.Length(Item.Length);
        output.Bytes(Key.Span);
        output.Bytes(Item.Span);
    }

    internal static Append Read(ref ByteReader input)
    {
        var keyLength = input.U16();
        var itemLength = input.Length(CommandLimits.Ceiling.ValueBytes);
        return new Append(input.Memory(keyLength), input.Memory(itemLength));
    }

    /// <summary>Returns the status that the append would have on the current state, without changing it.</summary>
    internal CommandStatus Check(KvTransaction kv, out int listLength)
    {
        var status = TryBuild(kv, out _, out var delta);
        listLength = status is CommandStatus.Ok ? delta.ListLength : 0;
        return status;
    }

    internal override CommandResult Apply(KvTransaction kv) =>
        kv.Quotas.State.Find(Key.Span) is not null && Check(kv, out var length) is CommandStatus.Ok
        && kv.RefuseWrite(Key.Span, length) is { } refusal
            ? refusal
            : ApplyChecked(kv);

    /// <summary>
    /// Applies the append without checking quotas. A transaction checks them for all its operations together.
    /// </summary>
    internal CommandResult ApplyChecked(KvTransaction kv)
    {
        var status = TryBuild(kv, out var previous, out var delta);
        if (status != CommandStatus.Ok)
        {
            return new CommandResult(status, kv.Revision);
        }

        kv.Append(Key.Span, previous, delta);
        var count = delta.ItemCount;
        return new CommandResult(CommandStatus.Ok, kv.Revision, count);
    }

    private CommandStatus TryBuild(KvTransaction kv, out Row previous, out ListDelta delta)
    {
        if (!kv.TryGet(Key.Span, out previous))
        {
            previous = new Row(Key.Span, "[]"u8, default);
        }

        return StringList.TryAppend(previous, Item.Span, kv.DeltaBuffer, out delta);
    }
}
