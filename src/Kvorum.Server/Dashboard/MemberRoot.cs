namespace Kvorum.Server.Dashboard;

/// <summary>Where the dashboard asks another member.</summary>
internal static class MemberRoot
{
    /// <summary>The peer port of a connected member, even in a lab: its client URL may not work from here.</summary>
    public static string Of(MemberDirectory directory, ulong node) =>
        directory.Status.Members.Any(member => member.Node == node && member.IsConnected)
            ? $"http://{node:x16}{MemberDirectory.MemberDomain}"
            : directory.MemberUrlOf(node);
}
