namespace Kvorum.Kv;

/// <summary>
/// Deletes a key or a range (etcd v3 API, DeleteRangeRequest). The revision is unchanged if no key matches.
/// </summary>
/// <param name="RangeEnd">
/// The exclusive end. Empty selects a single key, and one zero byte selects every key from <paramref name="Key"/> on.
/// </param>
public sealed record DeleteRange(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> RangeEnd) : Command
{
    internal const CommandFlags FlagsAllowed = CommandFlags.ReturnPrevious;

    /// <summary>
    /// Whether to return the deleted keys and values. A node refuses the command if they do not fit one response
    /// (<see cref="CommandStatus.ResponseTooLarge"/>).
    /// </summary>
    public bool ReturnPrevious { get; init; }

    internal override CommandKind Kind => CommandKind.DeleteRange;

    internal override CommandFlags BodyFlags => ReturnPrevious ? CommandFlags.ReturnPrevious : CommandFlags.None;

    internal override int BodySize => 2 + 2 + Key.Length + RangeEnd.Length;

    internal override void WriteBody(ref ByteWriter output)
    {
        output.U16(Key.Length);
        output.U16(RangeEnd.Length);
        output.Bytes(Key.Span);
        output.Bytes(RangeEnd.Span);
    }

    internal static DeleteRange Read(ref ByteReader input, CommandFlags flags)
    {
        var keyLength = input.U16();
        var endLength = input.U16();
        return new DeleteRange(input.Memory(keyLength), input.Memory(endLength))
        {
            ReturnPrevious = (flags & CommandFlags.ReturnPrevious) != 0,
        };
    }

    internal override CommandResult Apply(KvTransaction kv)
    {
        KeyValue[]? previous = null;
        long deleted;
        if (RangeEnd.IsEmpty)
        {
            var key = Key.Span;
            if (ReturnPrevious)
            {
                previous = kv.Get(key) is { } row ? [row] : [];
            }

            deleted = kv.Delete(key) ? 1 : 0;
        }
        else
        {
            deleted = kv.DeleteRange(Ranges.Of(Key.Span, RangeEnd.Span), ReturnPrevious, out previous);
        }

        return new CommandResult(CommandStatus.Ok, kv.Revision, deleted, previous);
    }
}
