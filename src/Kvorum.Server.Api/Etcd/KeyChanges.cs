using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Api.Etcd;

/// <summary>Wraps a watcher so that a single reader can await its events.</summary>
internal sealed class KeyChanges : IDisposable
{
    private readonly SemaphoreSlim _ready = new(0);
    private readonly List<KeyEvent> _events = [];
    private readonly Watcher _watcher;
    private readonly ClientRequest _call;
    private readonly AccessRequirement _need;
    private readonly IDisposable _authChanges;

    public KeyChanges(ClientRequest call, WatchOptions options)
    {
        _call = call;
        _need = AccessRequirement.Read(options.Key, options.RangeEnd);
        _watcher = call.Watch(options, _ => _ready.Release());
        _authChanges = call.Caller.OnAuthChanged(() => _ready.Release());
    }

    /// <summary>Waits for the next events. The list is empty only if the requested revision was compacted.</summary>
    public async Task<IReadOnlyList<KeyEvent>> NextAsync(CancellationToken cancel)
    {
        _events.Clear();
        while (true)
        {
            await _ready.WaitAsync(cancel).ConfigureAwait(false);
            var progress = _watcher.Take(_events);
            await _call.Caller.RequireAsync(_need).ConfigureAwait(false);
            if (_events.Count > 0 || progress.CompactedRevision > 0)
            {
                return _events;
            }
        }
    }

    public void Dispose()
    {
        _authChanges.Dispose();
        _watcher.Dispose();
    }
}
