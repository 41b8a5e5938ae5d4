using Google.Protobuf;
using Kvorum.Kv;
using Kvorum.Server.Load;
using Kvorum.Server.Settings;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>A watch event, encoded once for all its watchers. Immutable.</summary>
internal sealed class SharedEvent
{
    /// <summary>
    /// The largest event whose encoding is cached. A larger one is written directly from its rows to the response, to
    /// avoid a copy.
    /// </summary>
    public const int EncodedBytesMax = ServerLimits.SliceBytes;

    /// <summary>The overhead of this object and its entry in <see cref="SharedEvents"/>.</summary>
    private const int EntryBytes = 160;

    public SharedEvent(KeyEvent change, KeyValue? previous)
    {
        Change = change;
        Previous = previous;
        PreviousBytes = previous is null ? 0 : previous.Key.Length + previous.Value.Length + MemoryCosts.RowBytes;
        var message = ToMessage();
        MessageBytes = message.CalculateSize();
        Encoded = MessageBytes > EncodedBytesMax ? null : new V3.WatchResponse { Events = { message } }.ToByteArray();
    }

    public KeyEvent Change { get; }

    public KeyValue? Previous { get; }

    /// <summary>The memory that <see cref="Previous"/> occupies, in bytes.</summary>
    public int PreviousBytes { get; }

    /// <summary>The size of <see cref="ToMessage"/> in protobuf.</summary>
    public int MessageBytes { get; }

    /// <summary>The event encoded as a protobuf field of a watch response; null if it is too large to cache.</summary>
    public byte[]? Encoded { get; }

    /// <summary>The total memory that this event keeps alive.</summary>
    public long Bytes => (long)Change.Bytes + PreviousBytes + (Encoded?.Length ?? 0) + EntryBytes;

    public V3.Event ToMessage() => new()
    {
        Type = Change.IsDelete ? V3.Event.Types.EventType.Delete : V3.Event.Types.EventType.Put,
        Kv = EtcdMapping.ToPb(Change.Row),
        PrevKv = Previous is null ? null : EtcdMapping.ToPb(Previous),
    };
}
