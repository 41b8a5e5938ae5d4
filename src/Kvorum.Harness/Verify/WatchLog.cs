using System.Collections.Concurrent;
using System.Security.Cryptography;
using Kvorum.Client;

namespace Kvorum.Harness.Verify;

/// <summary>A change of one key.</summary>
/// <param name="Value">A <see cref="Digest"/>; null for a delete.</param>
internal sealed record WatchEvent(long Revision, string Key, string? Value)
{
    public const int VerbatimBytesMax = 64 * 1024;

    public static WatchEvent Of(KeyValue item, bool isDelete = false) =>
        new(item.ModRevision, item.Key.ToString(), isDelete ? null : Digest(item.Value));

    /// <summary>The value itself, or its hash if it is large.</summary>
    public static string Digest(Bytes value) =>
        value.Length < VerbatimBytesMax ? value.ToString() : Convert.ToHexString(SHA256.HashData(value.Span));

    public override string ToString() => $"{Key} = {Value ?? "(deleted)"} at revision {Revision}";
}

/// <summary>
/// Watches all keys for the entire run, and checks that every revision arrives once, complete and in order.
/// </summary>
internal sealed class WatchLog(string name)
{
    private readonly ConcurrentQueue<WatchEvent> _events = [];
    private long _revision = 1;

    public string Name => $"the watch on {name}";

    public long Revision => Volatile.Read(ref _revision);

    public async Task RunAsync(KvorumClient client, CancellationToken cancel)
    {
        try
        {
            var watch = client.Watch(KeyRange.All, new WatchOptions { FromRevision = Revision + 1 });
            await foreach (var batch in watch.WithCancellation(cancel))
            {
                Add(batch.Changes.Select(change => WatchEvent.Of(change.Current, change.IsDelete)));
            }
        }
        catch (KvorumClientException e)
        {
            throw new AnomalyException("watch", $"{Name} ended after revision {Revision}: {e.Message}");
        }
    }

    public void Add(IEnumerable<WatchEvent> batch)
    {
        var last = Revision;
        foreach (var change in batch)
        {
            if (change.Revision <= Revision || change.Revision - last is not (0 or 1))
            {
                throw new AnomalyException("watch", $"{Name} delivered revision {change.Revision} after {last}.");
            }

            last = change.Revision;
            _events.Enqueue(change);
        }

        Volatile.Write(ref _revision, last);
    }

    /// <summary>Removes and returns the events up to a revision.</summary>
    public List<WatchEvent> Take(long revision)
    {
        var taken = new List<WatchEvent>();
        while (_events.TryPeek(out var next) && next.Revision <= revision && _events.TryDequeue(out _))
        {
            taken.Add(next);
        }

        return taken;
    }
}
