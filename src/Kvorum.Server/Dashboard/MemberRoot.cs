namespace Kvorum.Server.Dashboard;

/// <summary>Chooses the base URL for the dashboard's requests to another member.</summary>
internal static class MemberRoot
{
    /// <summary>
    /// Uses the peer port if the member is connected, even in a lab, because its client URL may be unreachable from
    /// here.
    /// </summary>
    public static string Of(MemberDirectory directory, ulong node) =>
        directory.Status.Members.Any(member => member.Node == node && member.IsConnected)
            ? $"http://{node:x16}{MemberDirectory.MemberDomain}"
            : directory.MemberUrlOf(node);
}
