using Google.Protobuf;
using Kvorum.Node;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>The state of one watcher on a watch stream: its id, options and progress.</summary>
internal sealed class StreamWatcher(long id, Watcher watcher, V3.WatchCreateRequest create)
{
    private readonly long _startRevision = create.StartRevision;

    public long Id { get; } = id;

    /// <summary>The watch id, already encoded as a protobuf field of a watch response.</summary>
    public byte[] IdField { get; } = new V3.WatchResponse { WatchId = id }.ToByteArray();

    public Watcher Watcher { get; set; } = watcher;

    public bool WantsPrevious { get; } = create.PrevKv;

    public bool WantsProgress { get; } = create.ProgressNotify;

    public bool IsFragmented { get; } = create.Fragment;

    /// <summary>Whether the watcher had no pending events when it was last polled.</summary>
    public bool IsCurrent { get; set; }

    /// <summary>The revision up to which all events have been sent.</summary>
    public long Revision { get; set; }

    public long ReportedAt { get; set; }

    /// <summary>
    /// The last revision reported to the client. If the client reconnects, it resumes the watch after this revision.
    /// </summary>
    public long ReportedRevision { get; set; } =
        create.StartRevision > 0 ? create.StartRevision - 1 : watcher.MadeAtRevision;

    /// <summary>
    /// If this watcher belongs to a consumer of a work queue, a callback that ends the consumer's wait in
    /// <see cref="IdleConsumers"/>. It is null for an ordinary watcher.
    /// </summary>
    public Action? StopWaiting { get; set; }

    /// <param name="isSilent">Whether to filter out all events.</param>
    public static WatchOptions OptionsOf(V3.WatchCreateRequest create, ReadOnlyMemory<byte> key, bool isSilent) =>
        new(key, create.RangeEnd.Memory, create.StartRevision)
        {
            SkipsPuts = isSilent || create.Filters.Contains(V3.WatchCreateRequest.Types.FilterType.Noput),
            SkipsDeletes = isSilent || create.Filters.Contains(V3.WatchCreateRequest.Types.FilterType.Nodelete),
        };

    public void Close()
    {
        StopWaiting?.Invoke();
        Watcher.Dispose();
    }

    /// <summary>
    /// Whether a revision is too far before the watcher's start revision to be sent in a progress notification. A
    /// client resumes after the last revision reported to it, and would then receive events from before its start
    /// revision. Unlike in etcd, the revision immediately before the start may be reported. That is harmless, and the
    /// live collections of Kvorum's client wait for it.
    /// </summary>
    public bool StartsAfter(long revision) => _startRevision > revision + 1;
}
