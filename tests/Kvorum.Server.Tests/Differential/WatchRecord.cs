using Google.Protobuf;
using Kvorum.Protocol.Etcd;
using Kvorum.Server.Tests.Etcd;
using Filter = Kvorum.Protocol.Etcd.WatchCreateRequest.Types.FilterType;

namespace Kvorum.Server.Tests.Differential;

/// <summary>
/// A stream of watchers and what each was told. How events are divided into responses is up to the server, so they are
/// kept one by one; all else is kept as it came.
/// </summary>
/// <param name="isBesideEtcd35">That version drops more progress requests than 3.4 and Kvorum.</param>
internal sealed class WatchRecord(GrpcStream<WatchResponse> stream, bool isBesideEtcd35) : IDisposable
{
    private static readonly TimeSpan AnswerTimeMax = TimeSpan.FromSeconds(10);

    private readonly SortedDictionary<long, WatcherRecord> _watchers = [];

    /// <summary>Watchers that live, by their ids.</summary>
    public IEnumerable<WatcherRecord> Live => _watchers.Values.Where(watcher => !watcher.IsCanceled);

    public IEnumerable<long> Ids => _watchers.Keys;

    public IReadOnlyList<IMessage> ToldTo(long id) => _watchers.TryGetValue(id, out var found) ? found.Told : [];

    /// <summary>Sends a request and waits for its answer, if it is one that has one.</summary>
    public async Task<IMessage?> AskAsync(WatchRequest request)
    {
        if (request.ProgressRequest is not null && Live.Any(watcher => watcher.StartsInFuture))
        {
            return null; // etcd 3.4 answers it; 3.5.22 and Kvorum do not.
        }

        if (request.ProgressRequest is not null && isBesideEtcd35
            && (!Live.Any() || _watchers.Values.Any(watcher => watcher is { IsCanceled: true, IsForgotten: false })))
        {
            return null;
        }

        await stream.WriteAsync(request);
        switch (request.RequestUnionCase)
        {
            case WatchRequest.RequestUnionOneofCase.CreateRequest:
                var created = await ReadUntilAsync(response => response.Created);
                if (!created.Canceled)
                {
                    _watchers[created.WatchId] = new WatcherRecord(request.CreateRequest)
                    {
                        StartsInFuture = request.CreateRequest.StartRevision > created.Header.Revision + 1,
                    };
                }

                return created;
            case WatchRequest.RequestUnionOneofCase.CancelRequest
                when _watchers.TryGetValue(request.CancelRequest.WatchId, out var watcher) && !watcher.IsForgotten:
                watcher.IsForgotten = true;
                return await ReadUntilAsync(
                    response => response.Canceled && response.WatchId == request.CancelRequest.WatchId);
            case WatchRequest.RequestUnionOneofCase.ProgressRequest:
                return await ReadUntilAsync(response => response is { WatchId: -1, Created: false });
            default:
                return null;
        }
    }

    /// <summary>
    /// Waits until each watcher has heard of all up to <paramref name="revision"/>, at which its key was deleted; it
    /// was put at the one before.
    /// </summary>
    public async Task CatchUpAsync(long revision)
    {
        while (Live.Any(watcher => watcher.Awaits(revision)))
        {
            Keep(await ReadAsync());
        }
    }

    public void Dispose() => stream.Dispose();

    private async Task<WatchResponse> ReadUntilAsync(Func<WatchResponse, bool> isIt)
    {
        while (true)
        {
            var response = await ReadAsync();
            if (isIt(response))
            {
                if (response.Canceled && _watchers.TryGetValue(response.WatchId, out var watcher))
                {
                    watcher.IsCanceled = true;
                }

                return response;
            }

            Keep(response);
        }
    }

    private async Task<WatchResponse> ReadAsync() =>
        ListedDifferences.Remove(await stream.NextAsync().WaitAsync(AnswerTimeMax));

    private void Keep(WatchResponse response)
    {
        if (!_watchers.TryGetValue(response.WatchId, out var watcher))
        {
            // Nobody asked for it: kept under its id, so that it is a difference.
            _watchers.Add(response.WatchId, watcher = new WatcherRecord(new WatchCreateRequest()));
        }

        watcher.Told.AddRange(response.Events);

        // Kvorum also notifies after a compaction.
        var isProgress = watcher.WantsProgress && response is { Created: false, Canceled: false };
        if (response.Events.Count == 0 && !isProgress)
        {
            watcher.Told.Add(response);
        }

        watcher.IsCanceled |= response.Canceled;
    }
}

/// <summary>A watcher, and what it was told since it was made.</summary>
internal sealed class WatcherRecord(WatchCreateRequest request)
{
    public List<IMessage> Told { get; } = [];

    public bool StartsInFuture { get; init; }

    public bool WantsProgress => request.ProgressNotify;

    public bool IsCanceled { get; set; }

    /// <summary>Its caller cancelled it: the stream does not know its id any more.</summary>
    public bool IsForgotten { get; set; }

    /// <summary>A key in its range.</summary>
    public ByteString Key { get; } = request.Key.IsEmpty ? EtcdClient.Bytes("\0") : request.Key;

    /// <summary>Whether it has yet to hear of the put and the delete that end at <paramref name="revision"/>.</summary>
    public bool Awaits(long revision)
    {
        var last = request.Filters.Contains(Filter.Nodelete) ? revision - 1 : revision;
        return last >= request.StartRevision && !(Told.OfType<Event>().LastOrDefault()?.Kv.ModRevision >= last);
    }
}
