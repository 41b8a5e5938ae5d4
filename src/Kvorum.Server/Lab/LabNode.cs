using Kvorum.Kv;
using Kvorum.Node;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Lab;

/// <summary>
/// This node's Raft, which a lab stops and opens again from its directory, as a process would that ends and starts,
/// while HTTP stays up.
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

    /// <param name="host">Its node is open.</param>
    public LabNode(FaultLab lab, INodeHost host, ServerContext context, ILogger logger)
    {
        _lab = lab;
        _host = host;
        _context = context;
        _logger = logger;
        lab.StartAction(() => WatchAsync(host.Node));
    }

    public bool IsRunning { get; private set; } = true;

    /// <summary>The server stops: faults have no effect any more.</summary>
    public bool IsClosed => _isClosed;

    /// <summary>Why it could not be opened again; null when it could.</summary>
    public string? Problem { get; private set; }

    /// <summary>Ends when the node stopped by itself, and not because the lab let its disk fail.</summary>
    public Task Stopped => _stopped.Task;

    /// <summary>
    /// Stops or opens it as the faults say; completes when it is so, or when <see cref="Problem"/> says why not.
    /// </summary>
    public async Task FollowAsync()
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

    /// <summary>The server stops: from now on it alone decides about the node.</summary>
    /// <returns>Whether the node runs and must be closed.</returns>
    public async Task<bool> LeaveAsync()
    {
        _isClosed = true;
        _lab.Disk.Follow(TimeSpan.Zero, failing: null);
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
            await _host.CloseAsync(TimeSpan.Zero).ConfigureAwait(false); // The others must notice by themselves.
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

    /// <summary>A node that stops by itself ends its process, unless that is what the lab wanted to show.</summary>
    private async Task WatchAsync(KvorumNode node)
    {
        await node.Stopped.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (node.Stopped.Exception?.GetBaseException() is not { } failure)
        {
            return; // As it was asked to.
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

        await FollowAsync().ConfigureAwait(false); // Healed meanwhile?
    }
}
