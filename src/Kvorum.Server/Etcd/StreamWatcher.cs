using Google.Protobuf;
using Kvorum.Node;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Etcd;

/// <summary>A watcher as the stream's caller knows it.</summary>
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

    /// <summary>Nothing waits for it, as far as was seen.</summary>
    public bool IsCurrent { get; set; }

    /// <summary>Every event up to it was sent.</summary>
    public long Revision { get; set; }

    public long ToldAt { get; set; }

    /// <summary>The revision after which its client would resume.</summary>
    public long ToldRevision { get; set; } =
        create.StartRevision > 0 ? create.StartRevision - 1 : watcher.MadeAtRevision;

    /// <summary>Set for one of the <see cref="IdleConsumers"/>.</summary>
    public Action? LeaveLine { get; set; }

    /// <param name="isSilent">It gets no events.</param>
    public static WatchOptions OptionsOf(V3.WatchCreateRequest create, ReadOnlyMemory<byte> key, bool isSilent) =>
        new(key, create.RangeEnd.Memory, create.StartRevision)
        {
            SkipsPuts = isSilent || create.Filters.Contains(V3.WatchCreateRequest.Types.FilterType.Noput),
            SkipsDeletes = isSilent || create.Filters.Contains(V3.WatchCreateRequest.Types.FilterType.Nodelete),
        };

    public void Close()
    {
        LeaveLine?.Invoke();
        Watcher.Dispose();
    }

    /// <summary>
    /// Clients resume after the last reported revision, so reporting this one would replay events before the start.
    /// etcd also withholds the revision just before the start; that one is harmless, and live collections wait for it.
    /// </summary>
    public bool StartsAfter(long revision) => _startRevision > revision + 1;
}
