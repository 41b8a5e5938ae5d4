using System.Threading.Channels;

namespace Kvorum.Server.Api.Etcd;

/// <summary>A consumer of a work queue that waits in <see cref="IdleConsumers"/>.</summary>
/// <param name="watcher">The consumer's own watcher, which sends no events.</param>
/// <param name="work">The queue of that watcher's stream.</param>
internal sealed class IdleConsumer(StreamWatcher watcher, ChannelWriter<WatchWork> work)
{
    private const string ReadQueueAgain = "kvorum: the queue may have a free item; read it again";

    public StreamWatcher Watcher => watcher;

    /// <summary>Asks the stream to call <see cref="EndWatch"/>. Callable from any thread.</summary>
    public void Wake() => work.TryWrite(this);

    /// <summary>Ends the stream with an error. Callable from any thread.</summary>
    public void Fail(Exception failure) => work.TryComplete(failure);

    /// <summary>Ends the watcher as if it were compacted, which makes the client read its queue again.</summary>
    public void EndWatch(WatcherSet watchers, long revision)
    {
        if (watchers.Contains(watcher))
        {
            watchers.End(watcher, Math.Max(1, revision), ReadQueueAgain);
        }
    }
}
