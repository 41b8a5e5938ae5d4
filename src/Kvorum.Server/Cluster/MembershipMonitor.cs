using Kvorum.Node;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Cluster;

/// <summary>Runs the periodic checks of this node's membership on one timer, until the node is removed.</summary>
internal sealed class MembershipMonitor(
    IServerKvorum node, ServerOptions options, Func<IReadOnlyList<string>> rejectingPeers, LiveCredentials tls,
    ILogger logger, TimeProvider time)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    private readonly MetadataFormat _format = new(options.DataPath);

    public RemovalDetector Removal { get; } = new(node, options, rejectingPeers, logger, time);

    public AddressPublisher Addresses { get; } = new(node, options, tls, logger, time);

    public async Task RunAsync(CancellationToken stop)
    {
        while (!Removal.Removed.IsCompleted)
        {
            // The only member of a cluster cannot be removed. Poll less often in that case, so that an idle process can
            // sleep.
            var isAlone = node.Status is { Role: NodeRole.Leader, Members.Count: 1 } status
                && !Addresses.IsAddressOutdated(status)
                && !_format.IsBelow(status.RequiredVersion);
            await Task.Delay(isAlone ? 4 * Interval : Interval, time, stop).ConfigureAwait(false);
            Removal.Check();
            _format.RaiseTo(node.Status.RequiredVersion);
            await Addresses.PublishAsync(stop).ConfigureAwait(false);
        }
    }
}
