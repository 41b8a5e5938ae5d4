using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <summary>One batch of a watch: all changes of one or more whole revisions.</summary>
/// <param name="Revision">The watch has reported every change up to this revision.</param>
/// <param name="Changes">The changes, in revision order.</param>
public sealed record KeyChanges(long Revision, IReadOnlyList<KeyChange> Changes);

/// <summary>One change of a key.</summary>
/// <param name="Current">The key after a put. After a delete, only the key and the delete's revision are set.</param>
/// <param name="Previous">
/// The key before the change. Null if previous values were not requested, the key did not exist, or its previous
/// version has been compacted.
/// </param>
/// <param name="IsDelete">Whether the key was deleted, either directly or together with its lease.</param>
public sealed record KeyChange(KeyValue Current, KeyValue? Previous, bool IsDelete)
{
    public Bytes Key => Current.Key;

    /// <summary>The revision that made the change.</summary>
    public long Revision => Current.ModRevision;

    public override string ToString() => IsDelete ? $"DELETE {Key}" : $"PUT {Current}";

    internal static KeyChange FromPb(V3.Event pb) => new(
        Messages.FromPb(pb.Kv), pb.PrevKv is { } previous ? Messages.FromPb(previous) : null,
        pb.Type is V3.Event.Types.EventType.Delete);
}
