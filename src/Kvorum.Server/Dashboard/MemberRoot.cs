namespace Kvorum.Server.Dashboard;

/// <summary>Chooses the base URL for the dashboard's requests to another member.</summary>
internal static class MemberRoot
{
    /// <summary>
    /// Returns a URL that leads to the member's peer port if the member is connected, because its client URL may be
    /// unreachable from this node. This overrides the fault-injection lab's preference for client URLs.
    /// </summary>
    public static string Of(MemberDirectory directory, ulong node) =>
        directory.Status.Members.Any(member => member.Node == node && member.IsConnected)
            ? $"http://{node:x16}{MemberDirectory.MemberDomain}"
            : directory.MemberUrlOf(node);
}
