using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Load;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// The watchers of one stream, by id. It confirms the end of a watcher to the client, and releases its memory. Used
/// only by the stream's write loop.
/// </summary>
internal sealed class WatcherSet(EtcdNode node, WatchWriter responses, GrpcCall call) : IDisposable
{
    private readonly Dictionary<long, StreamWatcher> _watchers = [];

    /// <summary>
    /// Ids of watchers that the server ended, for example after a compaction. As in etcd, an id stays in use until the
    /// client cancels it, and that cancellation gets a response.
    /// </summary>
    private readonly HashSet<long> _ended = [];

    private long _lastId = -1;
    private int _lagging;

    public Dictionary<long, StreamWatcher>.ValueCollection Open => _watchers.Values;

    /// <summary>The number of open watchers.</summary>
    public int Count => _watchers.Count;

    public bool IsFull => _watchers.Count + _ended.Count >= WatchStreamLimits.WatchersMax;

    /// <summary>Whether no watcher had pending events when it was last polled.</summary>
    public bool AreAllCurrent => _lagging == 0;

    /// <summary>Whether the watcher is still open. Its id may belong to another watcher by now.</summary>
    public bool Contains(StreamWatcher watcher) => _watchers.GetValueOrDefault(watcher.Id) == watcher;

    public long NextId()
    {
        do
        {
            _lastId++;
        }
        while (IsTaken(_lastId));
        return _lastId;
    }

    public bool IsTaken(long id) => _watchers.ContainsKey(id) || _ended.Contains(id);

    public void Add(StreamWatcher watcher)
    {
        _watchers.Add(watcher.Id, watcher);
        _lagging++;
    }

    public void SetCurrent(StreamWatcher watcher, bool isCurrent)
    {
        _lagging += (watcher.IsCurrent ? 1 : 0) - (isCurrent ? 1 : 0);
        watcher.IsCurrent = isCurrent;
    }

    /// <summary>Ends a watcher at the client's request, and frees its id.</summary>
    public void Cancel(long id)
    {
        if (_watchers.TryGetValue(id, out var watcher))
        {
            Remove(watcher);
        }
        else if (!_ended.Remove(id))
        {
            return;
        }

        call.Memory.ReleaseKept(MemoryCosts.WatcherBytes);
        responses.Add(new V3.WatchResponse
        {
            Header = node.Header(node.Revision),
            WatchId = id,
            Canceled = true,
        });
    }

    /// <summary>Ends a watcher by the server's decision.</summary>
    public void End(StreamWatcher watcher, long compactedRevision, string reason)
    {
        Remove(watcher);
        _ended.Add(watcher.Id);
        responses.Add(new V3.WatchResponse
        {
            Header = node.Header(node.Revision),
            WatchId = watcher.Id,
            Canceled = true,
            CompactRevision = compactedRevision,
            CancelReason = reason,
        });
    }

    public void Dispose()
    {
        foreach (var watcher in _watchers.Values)
        {
            watcher.Close();
        }

        _watchers.Clear();
    }

    private void Remove(StreamWatcher watcher)
    {
        _watchers.Remove(watcher.Id);
        call.RemoveWatcher();
        call.Memory.ReleaseKept(watcher.Watcher.Options.Key.Length + watcher.Watcher.Options.RangeEnd.Length);
        watcher.Close();
        _lagging -= watcher.IsCurrent ? 0 : 1;
    }
}
