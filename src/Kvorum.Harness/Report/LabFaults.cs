using System.Diagnostics;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Lab;
using Kvorum.Server;

namespace Kvorum.Harness.Report;

/// <summary>Faults made by the cluster's own lab.</summary>
/// <param name="client">For all nodes: some of them may be down.</param>
internal sealed class LabFaults(KvorumClient client) : IFaultDriver
{
    /// <summary>
    /// When all were killed, 'kvorum up' brings them back by itself; only who is not back so long after the first one
    /// needs a word.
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
        var answer = await _lab.PartitionAsync(groups, lasts: null, cancel).ConfigureAwait(false);
        _partition = NodeResponse.Read<LabFault>(answer).Id;
    }

    public async Task ReconnectAsync(CancellationToken cancel)
    {
        if (!_isSplit)
        {
            return;
        }

        // Without an answer nobody knows what it is called.
        await (_partition is { } id ? _lab.EndAsync(id, cancel) : _lab.HealAsync(cancel)).ConfigureAwait(false);
        (_isSplit, _partition) = (false, null);
    }

    public Task StopAsync(IReadOnlyList<string> nodes, CancellationToken cancel) => DoAsync(nodes, "stop", cancel);

    public Task StartAsync(IReadOnlyList<string> nodes, CancellationToken cancel) => DoAsync(nodes, "start", cancel);

    public async Task KillAsync(IReadOnlyList<string> nodes, CancellationToken cancel)
    {
        // The first one is asked for all of them, and so goes last.
        foreach (var node in nodes.Reverse())
        {
            try
            {
                await _lab.DoAsync(node, "kill", lasts: null, cancel).ConfigureAwait(false);
            }
            catch (KvorumUnavailableException)
            {
                // The last one dies before it can answer, and nobody else is there.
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
            await _lab.DoAsync(node, action, lasts: null, cancel).ConfigureAwait(false);
        }
    }

    /// <summary>Null while nobody answers.</summary>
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
