namespace Kvorum.Harness.Report;

/// <summary>
/// Injects faults, so that the same experiments can run with the lab API, on containers or on machines with packet
/// filters. Nodes are identified by their member names.
/// </summary>
internal interface IFaultDriver
{
    /// <summary>A description of how this driver injects faults, for the report.</summary>
    string Description { get; }

    /// <summary>Partitions the network. No message passes between the groups once the task completes.</summary>
    Task PartitionAsync(IReadOnlyList<IReadOnlyList<string>> groups, CancellationToken cancel);

    /// <summary>Ends the partition; nothing happens when there is none.</summary>
    Task ReconnectAsync(CancellationToken cancel);

    /// <summary>
    /// Stops the nodes from taking part in the cluster. The driver may leave their processes running.
    /// </summary>
    Task StopAsync(IReadOnlyList<string> nodes, CancellationToken cancel);

    /// <summary>Restarts stopped nodes, without waiting for them to rejoin.</summary>
    Task StartAsync(IReadOnlyList<string> nodes, CancellationToken cancel);

    /// <summary>Kills the nodes' processes without a graceful shutdown.</summary>
    Task KillAsync(IReadOnlyList<string> nodes, CancellationToken cancel);

    /// <summary>Restarts killed processes, which may take some more time to rejoin.</summary>
    Task ReviveAsync(IReadOnlyList<string> nodes, CancellationToken cancel);
}
