using System.Threading.Channels;

namespace Kvorum.Commands.Up;

/// <summary>
/// Supervises the processes of 'up --lab': kills, pauses, restarts and adds nodes on request. It keeps running even
/// when all nodes have exited, because exits are expected in a lab.
/// </summary>
internal sealed class ProcessSupervisor
{
    /// <summary>The capacity of the request queue. When it is full, the oldest request is dropped.</summary>
    private const int RequestsMax = 256;

    /// <summary>
    /// The delay after which all nodes are restarted or resumed if every one is killed or paused. This must be
    /// automatic, because lab requests reach the supervisor only through a running node.
    /// </summary>
    private static readonly TimeSpan AllDownMax = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan RemovedExitMax = TimeSpan.FromSeconds(15);

    private readonly List<LocalNode> _nodes;
    private readonly Func<string, Uri, LocalNode?> _plan;
    private readonly UpOutput _output;
    private readonly HashSet<LocalNode> _ended = [];

    private readonly Channel<SupervisorRequest> _requests = Channel.CreateBounded<SupervisorRequest>(
        new BoundedChannelOptions(RequestsMax) { FullMode = BoundedChannelFullMode.DropOldest, SingleReader = true });

    /// <param name="nodes">The nodes, which must not be started yet, so that no request is missed.</param>
    /// <param name="plan">
    /// Creates a node with the given name that joins through the given client URL; returns null if its ports are in
    /// use.
    /// </param>
    public ProcessSupervisor(IReadOnlyList<LocalNode> nodes, UpOutput output, Func<string, Uri, LocalNode?> plan)
    {
        _nodes = [.. nodes];
        _output = output;
        _plan = plan;
        _nodes.ForEach(Subscribe);
    }

    /// <summary>All supervised nodes, including those added later.</summary>
    public IReadOnlyList<LocalNode> Nodes => _nodes;

    /// <summary>Handles requests and reports exits until <paramref name="stop"/> completes.</summary>
    /// <param name="reportLeader">Called when nodes have exited.</param>
    public async Task WatchAsync(Func<Task> reportLeader, Task stop)
    {
        var report = Task.CompletedTask;
        _ended.UnionWith(_nodes.Where(node => node.WasRemoved)); // Already reported during startup.
        var asked = _requests.Reader.WaitToReadAsync().AsTask();
        while (!stop.IsCompleted)
        {
            var allDown = _nodes.Any(node => node is { IsRunning: true, IsPaused: false })
                ? new TaskCompletionSource().Task
                : Task.Delay(AllDownMax);
            var running = _nodes.Where(node => !_ended.Contains(node)).Select(node => node.Exited);
            await Task.WhenAny([stop, asked, allDown, .. running]).ConfigureAwait(false);
            var endedCount = _ended.Count;
            ReportExits();
            if (asked.IsCompleted)
            {
                while (!stop.IsCompleted && _requests.Reader.TryRead(out var request))
                {
                    await DoAsync(request).ConfigureAwait(false);
                }

                asked = _requests.Reader.WaitToReadAsync().AsTask();
            }
            else if (allDown.IsCompleted && !stop.IsCompleted)
            {
                await RestartAllAsync().ConfigureAwait(false);
            }

            report = _ended.Count > endedCount && report.IsCompleted ? reportLeader() : report;
        }

        await report.ConfigureAwait(false);
    }

    private void Subscribe(LocalNode node) => node.OnOutput = line =>
    {
        if (SupervisorRequest.Parse(line, node.Name) is { } request)
        {
            _requests.Writer.TryWrite(request);
        }
    };

    private async Task DoAsync(SupervisorRequest request)
    {
        if (request.Action is SupervisorAction.Add)
        {
            Add(request);
            return;
        }

        if (_nodes.FirstOrDefault(node => node.Name == request.Node) is not { } node)
        {
            UpOutput.NotOwned(request);
            return;
        }

        // Ignore a request to start a running node or to resume a node that is not paused. Such duplicates are normal,
        // because every node sends the request when a timed fault expires.
        var isDone = request.Action switch
        {
            SupervisorAction.Start => node.IsRunning,
            SupervisorAction.Resume => !node.IsPaused,
            _ => false,
        };
        if (isDone)
        {
            return;
        }

        var formerPid = node.Pid;
        switch (request.Action)
        {
            case SupervisorAction.Kill:
                await KillAsync(node).ConfigureAwait(false);
                break;
            case SupervisorAction.Restart or SupervisorAction.Start:
                await RestartAsync(node).ConfigureAwait(false);
                break;
            case SupervisorAction.Pause:
                node.Pause();
                break;
            default:
                node.Resume();
                break;
        }

        UpOutput.LabActionDone(request, node, formerPid);
    }

    private void Add(SupervisorRequest request)
    {
        var node = _nodes.Find(node => node.Name == request.Node);
        if (node is { IsRunning: true })
        {
            // Without data it is still joining, and the request is a duplicate.
            _ = node.HasData ? RepeatAfterExitAsync(node, request) : Task.CompletedTask;
            return;
        }

        if (node is not null)
        {
            _nodes.Remove(node);
            _ended.Remove(node);
            node.Dispose();

            // The name is no member's, so the data is that of a removed member, even if it was down at its removal.
            if (Directory.Exists(node.DataDir))
            {
                Directory.Delete(node.DataDir, recursive: true);
            }
        }

        var member = _nodes.First(other => other.Name == request.Forwarder);
        if (_plan(request.Node, member.ClientUrl) is not { } planned)
        {
            UpOutput.NotOwned(request);
            return;
        }

        Subscribe(planned);
        _nodes.Add(planned);
        planned.Start();
        UpOutput.LabActionDone(request, planned, planned.Pid);
    }

    /// <summary>
    /// Handles a request to add a node while a process with the same node name is still running. If that process exits
    /// soon, as that of a removed member does, the request is queued again. Otherwise it is dropped as a duplicate.
    /// </summary>
    private async Task RepeatAfterExitAsync(LocalNode node, SupervisorRequest request)
    {
        await node.Exited.WaitAsync(RemovedExitMax).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!node.IsRunning)
        {
            _requests.Writer.TryWrite(request);
        }
    }

    private async Task KillAsync(LocalNode node)
    {
        node.Kill();
        await node.Exited.ConfigureAwait(false);
        _ended.Add(node); // Mark the exit as handled, because the caller reports it.
    }

    private async Task RestartAsync(LocalNode node)
    {
        await KillAsync(node).ConfigureAwait(false);
        node.Start();
        _ended.Remove(node);
    }

    private async Task RestartAllAsync()
    {
        UpOutput.RestartingAll();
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

    private void ReportExits()
    {
        foreach (var node in _nodes.Where(node => !node.IsRunning))
        {
            if (_ended.Add(node))
            {
                _output.EndedInLab(node, _nodes.FirstOrDefault(other => other.IsRunning));
            }
        }
    }
}
