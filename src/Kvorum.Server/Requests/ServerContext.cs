using Kvorum.Node;
using Kvorum.Server.Jobs;
using Kvorum.Server.Load;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Requests;

/// <summary>
/// The components of a server that its features share. A feature that needs only one of them takes that component
/// instead.
/// </summary>
/// <param name="Recording">The record of this node's events since the process started.</param>
/// <param name="NewMemberClient">Creates a client for requests to other members, with this node's credentials.</param>
internal sealed record ServerContext(
    ServerOptions Options, RequestGate Gate, MemberDirectory Members, Recording Recording,
    Func<HttpClient> NewMemberClient, JobRunner Jobs, TimeProvider Time) : IDisposable
{
    public ServerLifetime Lifetime { get; } = new(Time);

    public ConnectionBudget Connections { get; } = new(Gate.Budget, DescriptorBudget.Of(Options));

    /// <inheritdoc cref="SharedAuthority.AdmitsClients"/>
    public Func<bool> AdmitsClientsAsPeers { get; init; } = () => false;

    public NodeStatus Status => Gate.Status;

    public NodeMetrics Metrics => Gate.Metrics;

    public MemoryBudget Budget => Gate.Budget;

    /// <summary>
    /// Runs the background task that maintains the memory budget. The task does not resize the budget if its size was
    /// configured explicitly or the node is embedded.
    /// </summary>
    public Task RunBudgetAsync(CancellationToken stop)
    {
        var isFixed = Options.IsEmbedded || Options.BudgetBytes != ServerLimits.BudgetBytesOf(Options.HeapBytes);
        return Connections.RunAsync(() => isFixed ? null : Gate.LocalNode, stop);
    }

    public void Dispose() => Lifetime.Dispose();
}
