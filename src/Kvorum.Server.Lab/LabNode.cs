using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Features;
using Kvorum.Server.Requests;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Lab;

/// <summary>
/// Simulates a process restart for the fault lab: stops the Raft node and later reopens it from its data directory,
/// while the HTTP server keeps running.
/// </summary>
internal sealed class LabNode : IDisposable
{
    private readonly FaultLab _lab;
    private readonly INodeHost _host;
    private readonly ServerContext _context;
    private readonly ILogger _logger;
    private readonly SemaphoreSlim _turn = new(1);
    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _isClosed;

    /// <param name="host">A host whose node is already open.</param>
    public LabNode(FaultLab lab, INodeHost host, ServerContext context, ILogger logger)
    {
        _lab = lab;
        _host = host;
        _context = context;
        _logger = logger;
        lab.StartAction(() => WatchAsync(host.Node));
    }

    public bool IsRunning { get; private set; } = true;

    /// <summary>Whether the server is shutting down, after which faults have no effect.</summary>
    public bool IsClosed => _isClosed;

    /// <summary>The reason why reopening the node failed; null if it did not.</summary>
    public string? Problem { get; private set; }

    /// <summary>
    /// A task that fails if the node stops because of a real error, as opposed to one that the fault lab injected.
    /// </summary>
    public Task Stopped => _stopped.Task;

    /// <summary>
    /// Stops or reopens the node, depending on whether the currently injected faults allow it to run. If reopening
    /// fails, sets <see cref="Problem"/>.
    /// </summary>
    public async Task ApplyFaultsAsync()
    {
        await _turn.WaitAsync().ConfigureAwait(false);
        try
        {
            if (!_isClosed && _lab.LetsNodeRun != IsRunning)
            {
                await (IsRunning ? CloseAsync() : OpenAsync()).ConfigureAwait(false);
            }
        }
        finally
        {
            _turn.Release();
        }
    }

    public void Campaign(bool skipsPreVote) => _host.Node.Campaign(skipsPreVote);

    /// <inheritdoc cref="ILab.LeaveAsync"/>
    public async Task<bool> LeaveAsync()
    {
        _isClosed = true;
        _lab.Disk.ApplyFaults(TimeSpan.Zero, failing: null);
        await _turn.WaitAsync().ConfigureAwait(false);
        _turn.Release();
        return IsRunning;
    }

    public void Dispose() => _stopped.TrySetResult();

    private async Task CloseAsync()
    {
        IsRunning = false;
        Problem = null;
        _context.Gate.Close("the lab stopped it");
        _context.Lifetime.EndNodeStreams();
        try
        {
            // No leadership transfer: the other nodes must detect the failure themselves.
            await _host.CloseAsync(TimeSpan.Zero).ConfigureAwait(false);
        }
        catch (IOException error)
        {
            _logger.LabNodeNotClosed(error, _context.Options.Name);
        }
    }

    private async Task OpenAsync()
    {
        Problem = null;
        _lab.Disk.Renew();
        try
        {
            await _host.OpenAsync(CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or EngineCorruptException)
        {
            NotOpened(error);
            return;
        }

        try
        {
            await _host.ListenAsync(CancellationToken.None).ConfigureAwait(false);
        }
        catch (IOException error)
        {
            await CloseAsync().ConfigureAwait(false);
            NotOpened(error);
            return;
        }

        IsRunning = true;
        _context.Gate.Open(_host.Node);
        _lab.StartAction(() => WatchAsync(_host.Node));
    }

    private void NotOpened(Exception error)
    {
        Problem = error.Message;
        _logger.LabNodeNotOpened(_context.Options.Name, error.Message);
    }

    /// <summary>Waits for the node to stop. A failure ends the process, unless the lab injected it.</summary>
    private async Task WatchAsync(KvorumNode node)
    {
        await node.Stopped.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (node.Stopped.Exception?.GetBaseException() is not { } failure)
        {
            return; // The node was stopped on request.
        }

        if (!_lab.Disk.HasFailed)
        {
            _stopped.TrySetException(failure);
            return;
        }

        await _turn.WaitAsync().ConfigureAwait(false);
        try
        {
            if (!_isClosed && IsRunning && _host.Node == node)
            {
                await CloseAsync().ConfigureAwait(false);
            }
        }
        finally
        {
            _turn.Release();
        }

        await ApplyFaultsAsync().ConfigureAwait(false); // Reopen the node if the fault has ended meanwhile.
    }
}
