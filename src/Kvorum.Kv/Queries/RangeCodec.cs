namespace Kvorum.Kv;

/// <summary>Encodes and decodes a range query inside a transaction (docs/internals/formats.md, "Commands").</summary>
internal static class RangeCodec
{
    /// <summary>
    /// The type tag that marks an encoded transaction operation as a range read. No command type uses this number.
    /// </summary>
    public const byte OperationKind = 64;

    private const byte KeysOnly = 1;
    private const byte CountOnly = 2;
    private const byte HasVisitMax = 4;
    private const byte FlagsMax = KeysOnly | CountOnly | HasVisitMax;

    /// <summary>The encoded size, without the kind byte and the flags byte.</summary>
    public static int Size(RangeQuery query) =>
        1 + 1 + 2 + 2 + ((IsBounded(query) ? 7 : 6) * 8) + query.Key.Length + query.RangeEnd.Length;

    /// <summary>
    /// Encodes a range query, starting with its flags byte. The caller writes the operation's type tag.
    /// </summary>
    public static void Write(RangeQuery query, ref ByteWriter output)
    {
        output.U8((byte)((query.KeysOnly ? KeysOnly : 0) | (query.CountOnly ? CountOnly : 0)
            | (IsBounded(query) ? HasVisitMax : 0)));
        output.U8((byte)query.SortOrder);
        output.U8((byte)query.SortTarget);
        output.U16(query.Key.Length);
        output.U16(query.RangeEnd.Length);
        output.I64(query.AtRevision);
        output.I64(query.Limit);
        output.I64(query.ModRevisionMin);
        output.I64(query.ModRevisionMax);
        output.I64(query.CreateRevisionMin);
        output.I64(query.CreateRevisionMax);
        if (IsBounded(query))
        {
            output.I64(query.VisitMax);
        }

        output.Bytes(query.Key.Span);
        output.Bytes(query.RangeEnd.Span);
    }

    public static RangeQuery Read(ref ByteReader input)
    {
        var flags = input.U8AtMost(FlagsMax);
        var order = (SortOrder)input.U8AtMost((byte)SortOrder.Descend);
        var target = (SortTarget)input.U8AtMost((byte)SortTarget.Value);
        var keyLength = input.U16();
        var endLength = input.U16();
        var atRevision = input.I64();
        var limit = input.I64();
        var modRevisionMin = input.I64();
        var modRevisionMax = input.I64();
        var createRevisionMin = input.I64();
        var createRevisionMax = input.I64();
        var visitMax = (flags & HasVisitMax) != 0 ? input.I64() : long.MaxValue;
        return new RangeQuery(input.Memory(keyLength), input.Memory(endLength))
        {
            KeysOnly = (flags & KeysOnly) != 0,
            CountOnly = (flags & CountOnly) != 0,
            SortOrder = order,
            SortTarget = target,
            AtRevision = atRevision,
            Limit = limit,
            ModRevisionMin = modRevisionMin,
            ModRevisionMax = modRevisionMax,
            CreateRevisionMin = createRevisionMin,
            CreateRevisionMax = createRevisionMax,
            VisitMax = visitMax,
        };
    }

    private static bool IsBounded(RangeQuery query) => query.VisitMax != long.MaxValue;
}
