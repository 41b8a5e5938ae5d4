using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Health;

/// <summary>A node's state and counters at one moment.</summary>
/// <param name="Failures">Writes and linearizable reads that have failed so far, despite a fair timeout.</param>
/// <param name="Refusals">Connections and requests refused so far, by <see cref="LoadResource"/>.</param>
/// <param name="RoundTripsMs">
/// The round-trip time to each peer, by name, as last measured while this node was leader.
/// </param>
internal sealed record Sample(
    NodeStatus Status, SyncTimes Syncs, long Failures, IReadOnlyList<long> Refusals,
    IReadOnlyDictionary<string, long> RoundTripsMs)
{
    /// <inheritdoc cref="LostWrites.FailingBytes"/>
    public int? FailingWriteBytes { get; init; }

    public static Sample Of(ServerContext context, NodeReport own)
    {
        var metrics = context.Metrics;
        return new Sample(
            context.Status,
            SyncTimes.Of(metrics.Sync),
            Volatile.Read(ref metrics.OwnProposalsFailed) + Volatile.Read(ref metrics.OwnReadsFailed),
            Array.ConvertAll(Enum.GetValues<LoadResource>(), context.Gate.Shortages.RefusalsFor),
            own.PeerRoundTripsMs)
        { FailingWriteBytes = context.Gate.LostWrites.FailingBytes };
    }
}
