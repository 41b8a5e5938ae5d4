namespace Kvorum.Node;

/// <summary>
/// Checks from a node's status whether the cluster has reached a version, and explains what prevents the upgrade.
/// </summary>
internal static class VersionChecks
{
    /// <summary>Throws unless the cluster has reached the version that a feature needs.</summary>
    /// <param name="feature">The subject of the error message, such as "Authentication".</param>
    /// <exception cref="ClusterVersionException">
    /// The cluster version is lower. The message names the members to upgrade, or the command to run.
    /// </exception>
    public static void RequireClusterVersion(this NodeStatus status, int version, string feature)
    {
        if (status.ClusterVersion < version)
        {
            throw new ClusterVersionException(
                $"{feature} needs cluster version {version}, but the cluster is at version {status.ClusterVersion}. "
                + status.UpgradeAdvice(version));
        }
    }

    /// <summary>Returns the steps that an operator must take to bring the cluster to the given version.</summary>
    public static string UpgradeAdvice(this NodeStatus status, int version) =>
        (Obstacles(status, version), status.RequiredVersion >= version) switch
        {
            (null, true) => "Finalization is in progress; every member needs free disk space to complete it.",
            (null, false) => "Run 'kvorum upgrade finalize'.",
            (var steps, true) => $"{steps} Finalization then completes automatically.",
            (var steps, false) => $"{steps} Then run 'kvorum upgrade finalize'.",
        };

    /// <summary>
    /// Describes the members that block the upgrade; null if every member is connected and supports the version.
    /// </summary>
    internal static string? Obstacles(NodeStatus status, int version)
    {
        var old = Names(member => member.IsConnected && member.SupportedVersion < version);
        var absent = Names(member => !member.IsConnected || member.SupportedVersion is null);
        var text = (old.Length > 0 ? $"Upgrade the members that run an older build: {old}. " : "")
            + (absent.Length > 0 ? $"Start or remove the members that are not connected: {absent}." : "");
        return text.Length > 0 ? text.TrimEnd() : null;

        string Names(Func<MemberStatus, bool> filter) => string.Join(
            ", ", status.Members.Where(filter).Select(member => NameOf(status, member.Node))
                .Order(StringComparer.Ordinal));
    }

    internal static string NameOf(NodeStatus status, ulong node) =>
        status.Members.FirstOrDefault(member => member.Node == node).Address is { Name: { Length: > 0 } name }
            ? name
            : $"{node:x}";
}
