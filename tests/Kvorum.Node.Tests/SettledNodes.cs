using Kvorum.Node;

namespace Kvorum.TestSupport;

/// <summary><see cref="Settled"/> for nodes in this process. Other test projects link this file.</summary>
internal static class SettledNodes
{
    public static Task SettledAsync(this IEnumerable<IServerKvorum> nodes) =>
        Settled.WaitAsync(() => Task.FromResult<NodeProgress?[]>([.. nodes.Select(node => ProgressOf(node.Status))]));

    /// <summary>The entry that ends a joint membership is in the leader's log, so the wait covers its commit.</summary>
    private static NodeProgress ProgressOf(NodeStatus status) => new(
        $"{status.Node}", $"{status.Leader}", status.Term, status.LastLogIndex, status.AppliedIndex,
        status.IsJoint || status.Members.Any(member => member.Node == status.Node && member.IsJoining),
        status.Members.ToLookup(member => $"{member.Node}", member => member.Match));
}
