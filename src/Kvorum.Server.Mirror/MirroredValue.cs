using Kvorum.Kv;
using Kvorum.Protocol.Resp;

namespace Kvorum.Server.Mirror;

/// <summary>
/// Compares a value that was read from Redis with the value in the store, during a pass over all keys.
/// </summary>
internal static class MirroredValue
{
    /// <summary>Whether the value that Redis returned equals the row's.</summary>
    /// <param name="list">The row's items if it is mirrored as a list; otherwise null.</param>
    public static bool Matches(KeyValue row, List<string>? list, RespValue found) =>
        list is null
            ? found is { Kind: RespKind.Bulk, IsNull: false } && found.Bytes.Span.SequenceEqual(row.Value)
            : found.Kind is RespKind.Array && found.Items.Select(item => item.Text).SequenceEqual(list);

    /// <summary>Describes, for the log, what Redis held in place of the expected value.</summary>
    public static string Describe(RespValue found) => found.Kind switch
    {
        RespKind.Error => "a value of another type",
        RespKind.Bulk when found.Bytes.IsEmpty => "nothing",
        RespKind.Array when found.Items.Count == 0 => "no list",
        _ => "another value",
    };
}
