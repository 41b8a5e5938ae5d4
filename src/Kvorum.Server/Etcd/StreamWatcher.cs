using Google.Protobuf;
using Kvorum.Node;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Etcd;

/// <summary>The state of one watcher on a watch stream: its id, options and progress.</summary>
internal sealed class StreamWatcher(long id, Watcher watcher, V3.WatchCreateRequest create)
{
    private readonly long _startRevision = create.StartRevision;

    public long Id { get; } = id;

    /// <summary>The id as a field of a watch response.</summary>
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

    /// <summary>The revision after which its client would resume.</summary>
    public long ReportedRevision { get; set; } =
        create.StartRevision > 0 ? create.StartRevision - 1 : watcher.MadeAtRevision;

    /// <summary>Stops waiting in <see cref="IdleConsumers"/>; null for an ordinary watcher.</summary>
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
    /// Whether this revision is too early to report as progress: clients resume after the last reported revision, and
    /// would get events from before their start. Unlike etcd, we do report the revision just before the start, which is
    /// harmless and which live collections wait for.
    /// </summary>
    public bool StartsAfter(long revision) => _startRevision > revision + 1;
}
