using System.Diagnostics;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Lab;
using Kvorum.Server.Lab;

namespace Kvorum.Harness.Report;

/// <summary>Injects faults through the cluster's fault-injection API (<c>/lab</c>).</summary>
/// <param name="client">A client that knows all nodes, because some may be down.</param>
internal sealed class LabFaults(KvorumClient client) : IFaultDriver
{
    /// <summary>
    /// How long to wait, once one node responds again, before explicitly restarting the nodes that are still down. The
    /// wait is needed because 'kvorum up' restarts the nodes by itself if all of them were killed.
    /// </summary>
    private static readonly TimeSpan ComesBackWithin = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan ReviveMax = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly LabCalls _lab = new(client);
    private bool _isSplit;
    private string? _partition;

    public string Description => "the nodes' own lab (`/lab`)";

    public async Task PartitionAsync(IReadOnlyList<IReadOnlyList<string>> groups, CancellationToken cancel)
    {
        _isSplit = true;
        var response = await _lab.PartitionAsync(groups, duration: null, cancel).ConfigureAwait(false);
        _partition = NodeResponse.Read<LabFault>(response).Id;
    }

    public async Task ReconnectAsync(CancellationToken cancel)
    {
        if (!_isSplit)
        {
            return;
        }

        // If the partition request got no response, its id is unknown, so heal all faults.
        await (_partition is { } id ? _lab.EndAsync(id, cancel) : _lab.HealAsync(cancel)).ConfigureAwait(false);
        _isSplit = false;
        _partition = null;
    }

    public Task StopAsync(IReadOnlyList<string> nodes, CancellationToken cancel) => DoAsync(nodes, "stop", cancel);

    public Task StartAsync(IReadOnlyList<string> nodes, CancellationToken cancel) => DoAsync(nodes, "start", cancel);

    public async Task KillAsync(IReadOnlyList<string> nodes, CancellationToken cancel)
    {
        // The requests go through the first node, so kill it last.
        foreach (var node in nodes.Reverse())
        {
            try
            {
                await _lab.DoAsync(node, "kill", duration: null, cancel).ConfigureAwait(false);
            }
            catch (KvorumUnavailableException)
            {
                // This is expected when killing the last node: it dies before it can respond, and the client has no
                // other node to try.
            }
        }
    }

    public async Task ReviveAsync(IReadOnlyList<string> nodes, CancellationToken cancel)
    {
        var clock = Stopwatch.StartNew();
        TimeSpan? firstBack = null;
        while (clock.Elapsed < ReviveMax)
        {
            var down = await DownAsync(nodes, cancel).ConfigureAwait(false);
            if (down is { Length: 0 })
            {
                return;
            }

            firstBack ??= down is null ? null : clock.Elapsed;
            if (down is not null && clock.Elapsed - firstBack > ComesBackWithin)
            {
                await DoAsync(down, "restart", cancel).ConfigureAwait(false);
                firstBack = clock.Elapsed;
            }

            await Task.Delay(PollInterval, cancel).ConfigureAwait(false);
        }
    }

    private async Task DoAsync(IEnumerable<string> nodes, string action, CancellationToken cancel)
    {
        foreach (var node in nodes)
        {
            await _lab.DoAsync(node, action, duration: null, cancel).ConfigureAwait(false);
        }
    }

    /// <summary>Returns those of the given nodes that are down; null if no node responds.</summary>
    private async Task<string[]?> DownAsync(IReadOnlyList<string> nodes, CancellationToken cancel)
    {
        try
        {
            var view = NodeResponse.Read<LabView>(await _lab.StatusAsync(cancel).ConfigureAwait(false));
            return [.. view.Nodes.Where(node => !node.Up && nodes.Contains(node.Name)).Select(node => node.Name)];
        }
        catch (KvorumUnavailableException)
        {
            return null;
        }
    }
}
