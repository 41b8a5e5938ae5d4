using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>The parts of a server that its features share. A feature that needs one part takes only that.</summary>
/// <param name="Recording">What happened on this node since the process started.</param>
/// <param name="NewMemberClient">Makes a client for requests to other members, with this node's credentials.</param>
internal sealed record ServerContext(
    ServerOptions Options, RequestGate Gate, MemberDirectory Members, Recording Recording,
    Func<HttpClient> NewMemberClient, JobRunner Jobs, TimeProvider Time) : IDisposable
{
    public ServerLifetime Lifetime { get; } = new(Time);

    public ConnectionBudget Connections { get; } = new(Gate.Budget, DescriptorBudget.Of(Options));

    public NodeStatus Status => Gate.Status;

    public NodeMetrics Metrics => Gate.Metrics;

    public MemoryBudget Budget => Gate.Budget;

    /// <summary>
    /// Runs the memory budget's maintenance. The budget keeps a fixed size if it was set explicitly or the node is
    /// embedded.
    /// </summary>
    public Task RunBudgetAsync(CancellationToken stop)
    {
        var isFixed = Options.IsEmbedded || Options.BudgetBytes != ServerLimits.BudgetBytesDefault;
        return Connections.RunAsync(() => isFixed ? null : Gate.LocalNode, stop);
    }

    public void Dispose() => Lifetime.Dispose();
}
