namespace Kvorum.Harness.Report;

/// <summary>
/// How faults are made. The experiments do not know: the same ones run on a cluster with a lab, on containers, and on
/// machines with packet filters between them. Nodes are named as they name themselves.
/// </summary>
internal interface IFaultDriver
{
    /// <summary>For the report: "the nodes' own lab", "partition.sh and reconnect.sh".</summary>
    string Description { get; }

    /// <summary>Nothing gets from one group to another when this returns.</summary>
    Task PartitionAsync(IReadOnlyList<IReadOnlyList<string>> groups, CancellationToken cancel);

    /// <summary>Ends the partition; nothing happens when there is none.</summary>
    Task ReconnectAsync(CancellationToken cancel);

    /// <summary>These take no part in the cluster any more. Whether their processes live on is the driver's.</summary>
    Task StopAsync(IReadOnlyList<string> nodes, CancellationToken cancel);

    /// <summary>The other way; the nodes come back by and by.</summary>
    Task StartAsync(IReadOnlyList<string> nodes, CancellationToken cancel);

    /// <summary>Ends processes without giving them a chance to do anything about it.</summary>
    Task KillAsync(IReadOnlyList<string> nodes, CancellationToken cancel);

    /// <summary>Starts processes that were killed; they come back by and by.</summary>
    Task ReviveAsync(IReadOnlyList<string> nodes, CancellationToken cancel);
}
