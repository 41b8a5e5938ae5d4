using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Checks invariant Q1: a replica's queues, log memory and messages stay within their configured limits.
/// </summary>
internal sealed class QueueLimits(SimSettings settings)
{
    public string? CheckLeader(int node, LeaderState lead)
    {
        if (lead.Rounds.Count > RaftNode.ReadRoundsMax)
        {
            return $"Node {node} has {lead.Rounds.Count} read rounds in flight; the limit is {RaftNode.ReadRoundsMax}.";
        }

        foreach (var peer in lead.Peers)
        {
            if (peer.Inflight.Count > settings.InflightMessagesMax)
            {
                return $"Node {node} has {peer.Inflight.Count} messages in flight to node {peer.Node}; the limit is "
                    + $"{settings.InflightMessagesMax}.";
            }

            if (peer.Snapshot is not null && peer.Stream.Count > settings.SnapshotChunksInflightMax)
            {
                return $"Node {node} has {peer.Stream.Count} snapshot chunks in flight to node {peer.Node}; the limit "
                    + $"is {settings.SnapshotChunksInflightMax}.";
            }
        }

        return null;
    }

    public string? CheckMemory(int node, RaftNode raft) => raft.LogMemoryBytes > settings.MemoryBytesMax / 2
        ? $"Node {node} holds {raft.LogMemoryBytes} bytes of its log in memory; the limit is {settings.MemoryBytesMax}."
        : null;

    public string? CheckSent(int node, Message message)
    {
        if (message is AppendEntries append && append.Entries.Length > settings.AppendEntriesMax)
        {
            return $"Node {node} sends {append.Entries.Length} entries in a message, at most "
                + $"{settings.AppendEntriesMax} are allowed.";
        }

        return message is InstallSnapshot install && install.Data.Length > settings.SnapshotChunkBytesMax
            ? $"Node {node} sends {install.Data.Length} bytes of a snapshot, at most "
                + $"{settings.SnapshotChunkBytesMax} are allowed."
            : null;
    }
}
