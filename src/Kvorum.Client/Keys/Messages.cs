using Google.Protobuf;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <summary>Converts between this library's types and etcd's protobuf messages.</summary>
internal static class Messages
{
    public static ByteString ToPb(Bytes bytes) => UnsafeByteOperations.UnsafeWrap(bytes.Memory);

    public static KeyValue FromPb(V3.KeyValue pb) => new(
        pb.Key.Memory, pb.Value.Memory, pb.CreateRevision, pb.ModRevision, pb.Version, pb.Lease);

    public static V3.RangeRequest ToPb(KeyRange range, ReadOptions? options)
    {
        var request = new V3.RangeRequest
        {
            Key = ToPb(range.From),
            RangeEnd = ToPb(range.End),
            Revision = options?.AtRevision ?? 0,
            Serializable = options?.Consistency.IsLocal ?? false,
        };
        if (options is ListOptions list)
        {
            request.Limit = list.Limit ?? 0;
            request.KeysOnly = list.IsKeysOnly;
            request.MaxCreateRevision = list.CreateRevisionMax ?? 0;
            request.SortTarget = list.Order switch
            {
                KeyOrder.Key => V3.RangeRequest.Types.SortTarget.Key,
                KeyOrder.CreateRevision => V3.RangeRequest.Types.SortTarget.Create,
                KeyOrder.ModRevision => V3.RangeRequest.Types.SortTarget.Mod,
                KeyOrder.Value => V3.RangeRequest.Types.SortTarget.Value,
                KeyOrder.Version => V3.RangeRequest.Types.SortTarget.Version,
                _ => throw new ArgumentOutOfRangeException(nameof(options), list.Order, "Order: expected a KeyOrder."),
            };
            request.SortOrder = list.IsDescending ? V3.RangeRequest.Types.SortOrder.Descend
                : list.Order is KeyOrder.Key ? V3.RangeRequest.Types.SortOrder.None
                : V3.RangeRequest.Types.SortOrder.Ascend;
        }

        return request;
    }

    public static KeyPage FromPb(V3.RangeResponse pb, long revision) => new(
        [.. pb.Kvs.Select(FromPb)], revision, pb.Count, pb.More);
}
