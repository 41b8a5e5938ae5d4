using System.Threading.Channels;

namespace Kvorum.Commands.Up;

/// <summary>
/// Watches over the processes of 'up --lab' and does to them what their nodes ask for. The end of a node, and of all,
/// is no reason to end: in a lab that is what people want to see.
/// </summary>
internal sealed class ProcessOwner
{
    /// <summary>A person clicks slower than this; what is more is forgotten, the oldest first.</summary>
    private const int RequestsMax = 256;

    /// <summary>
    /// When no node is left that could ask for anything (all are killed or paused), all are brought back after this.
    /// </summary>
    private static readonly TimeSpan NobodyLeftMax = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan RemovedExitMax = TimeSpan.FromSeconds(15);

    private readonly List<LocalNode> _nodes;
    private readonly Func<string, Uri, LocalNode?> _plan;
    private readonly UpOutput _output;
    private readonly HashSet<LocalNode> _ended = [];

    private readonly Channel<OwnerRequest> _requests = Channel.CreateBounded<OwnerRequest>(
        new BoundedChannelOptions(RequestsMax) { FullMode = BoundedChannelFullMode.DropOldest, SingleReader = true });

    /// <param name="nodes">Not started yet, so that no request is missed.</param>
    /// <param name="plan">
    /// A new node of this name that joins by asking the member at this client URL; null when its ports are in use.
    /// </param>
    public ProcessOwner(IReadOnlyList<LocalNode> nodes, UpOutput output, Func<string, Uri, LocalNode?> plan)
    {
        _nodes = [.. nodes];
        _output = output;
        _plan = plan;
        _nodes.ForEach(Hear);
    }

    /// <summary>Those that were added, too.</summary>
    public IReadOnlyList<LocalNode> Nodes => _nodes;

    /// <summary>Comes back when asked to stop.</summary>
    /// <param name="reportLeader">Called when nodes have exited.</param>
    public async Task WatchAsync(Func<Task> reportLeader, Task stop)
    {
        var report = Task.CompletedTask;
        _ended.UnionWith(_nodes.Where(node => node.WasRemoved)); // Told while the others started.
        var asked = _requests.Reader.WaitToReadAsync().AsTask();
        while (!stop.IsCompleted)
        {
            var nobodyLeft = _nodes.Any(node => node is { IsRunning: true, IsPaused: false })
                ? new TaskCompletionSource().Task
                : Task.Delay(NobodyLeftMax);
            var running = _nodes.Where(node => !_ended.Contains(node)).Select(node => node.Exited);
            await Task.WhenAny([stop, asked, nobodyLeft, .. running]).ConfigureAwait(false);
            var endedCount = _ended.Count;
            TellWhoEnded();
            if (asked.IsCompleted)
            {
                while (!stop.IsCompleted && _requests.Reader.TryRead(out var request))
                {
                    await DoAsync(request).ConfigureAwait(false);
                }

                asked = _requests.Reader.WaitToReadAsync().AsTask();
            }
            else if (nobodyLeft.IsCompleted && !stop.IsCompleted)
            {
                await BringAllBackAsync().ConfigureAwait(false);
            }

            report = _ended.Count > endedCount && report.IsCompleted ? reportLeader() : report;
        }

        await report.ConfigureAwait(false);
    }

    private void Hear(LocalNode node) => node.OnOutput = line =>
    {
        if (OwnerRequest.Parse(line, node.Name) is { } request)
        {
            _requests.Writer.TryWrite(request);
        }
    };

    private async Task DoAsync(OwnerRequest request)
    {
        if (request.Action is OwnerAction.Add)
        {
            Add(request);
            return;
        }

        if (_nodes.FirstOrDefault(node => node.Name == request.Node) is not { } node)
        {
            UpOutput.NotOwned(request);
            return;
        }

        // Each node asks when a fault has run out: what is done already is not told again.
        var isDone = request.Action switch
        {
            OwnerAction.Start => node.IsRunning,
            OwnerAction.Resume => !node.IsPaused,
            _ => false,
        };
        if (isDone)
        {
            return;
        }

        var formerPid = node.Pid;
        switch (request.Action)
        {
            case OwnerAction.Kill:
                await KillAsync(node).ConfigureAwait(false);
                break;
            case OwnerAction.Restart or OwnerAction.Start:
                await RestartAsync(node).ConfigureAwait(false);
                break;
            case OwnerAction.Pause:
                node.Pause();
                break;
            default:
                node.Resume();
                break;
        }

        UpOutput.Did(request, node, formerPid);
    }

    private void Add(OwnerRequest request)
    {
        var node = _nodes.Find(node => node.Name == request.Node);
        if (node is { IsRunning: true })
        {
            _ = RepeatIfRemovedAsync(node, request);
            return;
        }

        if (node is null or { WasRemoved: true })
        {
            if (node is not null)
            {
                // No cluster takes it back: the name begins anew.
                _nodes.Remove(node);
                _ended.Remove(node);
                node.Dispose();
                Directory.Delete(node.DataDir, recursive: true);
            }

            var member = _nodes.First(other => other.Name == request.Asker);
            if (_plan(request.Node, member.ClientUrl) is not { } planned)
            {
                UpOutput.NotOwned(request);
                return;
            }

            node = planned;
            Hear(node);
            _nodes.Add(node);
        }

        node.Start();
        _ended.Remove(node);
        UpOutput.Did(request, node, node.Pid);
    }

    /// <summary>A node that still runs was either requested twice, or has just been removed and is exiting.</summary>
    private async Task RepeatIfRemovedAsync(LocalNode node, OwnerRequest request)
    {
        await Task.WhenAny(node.Exited, Task.Delay(RemovedExitMax)).ConfigureAwait(false);
        if (node.WasRemoved)
        {
            _requests.Writer.TryWrite(request);
        }
    }

    private async Task KillAsync(LocalNode node)
    {
        node.Kill();
        await node.Exited.ConfigureAwait(false);
        _ended.Add(node); // Told with the request.
    }

    private async Task RestartAsync(LocalNode node)
    {
        await KillAsync(node).ConfigureAwait(false);
        node.Start();
        _ended.Remove(node);
    }

    private async Task BringAllBackAsync()
    {
        UpOutput.BringingAllBack();
        foreach (var node in _nodes)
        {
            if (node.IsRunning)
            {
                node.Resume();
            }
            else
            {
                await RestartAsync(node).ConfigureAwait(false);
            }
        }
    }

    private void TellWhoEnded()
    {
        foreach (var node in _nodes.Where(node => !node.IsRunning && _ended.Add(node)))
        {
            _output.EndedInLab(node, _nodes.FirstOrDefault(other => other.IsRunning));
        }
    }
}
