using Google.Protobuf;
using Kvorum.Node;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Etcd;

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

    /// <summary>The last revision reported to the client, which would resume after it if it reconnected.</summary>
    public long ReportedRevision { get; set; } =
        create.StartRevision > 0 ? create.StartRevision - 1 : watcher.MadeAtRevision;

    /// <summary>
    /// For a work queue's consumer, ends its wait in <see cref="IdleConsumers"/>; null for an ordinary watcher.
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
    /// Whether a revision is too far before the watcher's start to be reported as progress. Clients resume after the
    /// last reported revision, and would then get events from before their start. Unlike in etcd, the revision just
    /// before the start may be reported: that is harmless, and the client's live collections wait for it.
    /// </summary>
    public bool StartsAfter(long revision) => _startRevision > revision + 1;
}
