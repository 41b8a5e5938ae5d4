using Aspire.Hosting.ApplicationModel;

namespace Kvorum.Aspire.Hosting;

/// <summary>
/// Derives the state and dashboard link of the Aspire cluster resource from its nodes, because the cluster resource has
/// no process of its own.
/// </summary>
internal static class ClusterState
{
    /// <summary>Updates the cluster's state whenever a node's state changes, until the AppHost stops.</summary>
    public static async Task FollowAsync(KvorumResource cluster, InitializeResourceEvent start, CancellationToken stop)
    {
        var states = cluster.Nodes.ToDictionary(node => node, string? (_) => null);
        (string State, KvorumNodeResource? Linked) shown = (KnownResourceStates.Starting, null);
        var hasStarted = false;
        await foreach (var change in start.Notifications.WatchAsync(stop).ConfigureAwait(false))
        {
            if (change.Resource is not KvorumNodeResource node || !states.ContainsKey(node))
            {
                continue;
            }

            states[node] = change.Snapshot.State?.Text;
            var running = cluster.Nodes.FirstOrDefault(node => states[node] == KnownResourceStates.Running);
            var state = running is not null ? KnownResourceStates.Running
                : states.Values.All(KnownResourceStates.TerminalStates.Contains) ? KnownResourceStates.Exited
                : KnownResourceStates.Starting;
            if (shown == (state, running))
            {
                continue;
            }

            if (running is not null && !hasStarted)
            {
                hasStarted = true;
                await start.Eventing.PublishAsync(new ConnectionStringAvailableEvent(cluster, start.Services), stop)
                    .ConfigureAwait(false);
            }

            shown = (state, running);
            await start.Notifications.PublishUpdateAsync(cluster, snapshot => snapshot with
            {
                State = state,
                Urls = running is null ? [] : [DashboardOf(running)],
            }).ConfigureAwait(false);
        }
    }

    private static UrlSnapshot DashboardOf(KvorumNodeResource node) =>
        new("dashboard", node.ClientEndpoint.Url, IsInternal: false) { DisplayProperties = new("Dashboard") };
}
