using Kvorum.Server.Requests;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>Chooses the base URL for the dashboard's requests to another member.</summary>
internal static class MemberRoot
{
    /// <summary>
    /// Returns a base URL for requests to a member. If the member is connected, the URL leads to its peer port, because
    /// its client URL may be unreachable from this node. That applies even in fault-injection (lab) mode, which
    /// otherwise prefers client URLs.
    /// </summary>
    public static string Of(MemberDirectory directory, ulong node) =>
        directory.Status.Members.Any(member => member.Node == node && member.IsConnected)
            ? $"http://{node:x16}{MemberDirectory.MemberDomain}"
            : directory.MemberUrlOf(node);
}
