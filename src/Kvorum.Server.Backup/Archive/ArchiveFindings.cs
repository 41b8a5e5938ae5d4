using Kvorum.Server.Documents;
using Kvorum.Server.Health;

namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// Diagnoses an archive that fails, lags, is not available to every node, or is used by another cluster.
/// </summary>
internal static class ArchiveFindings
{
    public const string IsFile = "is a file, not a directory";
    public const string NoBucket = "does not exist on that server";
    public const string NoAccess = "AWS credentials";
    public const string NoTls = "the TLS handshake failed";
    public const string NotServing = "the cluster does not confirm its state";

    /// <summary>
    /// The finding code for a follower that sees no new files in the archive: either its storage is not shared with the
    /// leader, or the leader writes none.
    /// </summary>
    public const string NotShared = "archive-not-shared";

    private const string KeyOption = "--archive-key-file";

    private const long LagSecondsMax = 60;

    public static IEnumerable<Finding> Of(Checkup checkup)
    {
        var findings = checkup.Responding.SelectMany(node => node.Now.Archive is { } archive
            ? Of(node.Name, archive).Select(finding => finding with { Nodes = [node.Name] })
            : []);
        string[] without = [.. checkup.Responding.Where(node => node.Now.Archive is null).Select(node => node.Name)];
        return without.Length == 0 || checkup.Responding.All(node => node.Now.Archive is null)
            ? findings
            : findings.Append(new Finding(
                Severity.Weak, "archive-partial",
                $"Only some nodes have an archive: nothing is archived while {string.Join(" or ", without)} leads.",
                "Give every node the same --archive and --archive-key-file.")
            { Nodes = without });
    }

    private static IEnumerable<Finding> Of(string node, ArchiveStatus archive)
    {
        var location = archive.Location;
        if (archive.Problem is { } problem)
        {
            yield return new Finding(
                Severity.Weak, "archive-failed", $"{node} cannot write the archive ({archive.Summary}): {problem}",
                $"{AdviceFor(problem, location)} The node retries automatically.");
        }
        else if (archive.LagSeconds > LagSecondsMax)
        {
            yield return new Finding(
                Severity.Weak, "archive-lag", $"The archive of {node} is behind ({archive.Summary}).",
                $"Check whether {location} is slow or hung. A large first full backup also causes this.");
        }

        if (archive.AccessProblem is { } access)
        {
            yield return new Finding(
                Severity.Weak, "archive-unusable", $"{node} could not continue the archive as the leader: {access}",
                AdviceFor(access, location));
        }
        else if (archive.IsUnshared)
        {
            yield return new Finding(
                Severity.Weak, NotShared,
                $"{node} finds nothing new from the leader in the archive {location}, so a failover would split the "
                    + "cluster's history.",
                "Give every node the same --archive, on storage that all of them share, and check that it is mounted. "
                    + "If they have that, check why the leader does not write.");
        }

        if (archive.LostTimeline is { } lost)
        {
            yield return new Finding(
                Severity.Weak, "archive-lost",
                $"The timeline {lost} has disappeared from the archive {location}. {node} has started again there, "
                    + "without the earlier history.",
                "Check the mount: the node continues the timeline when it is back. If the archive was emptied on "
                    + $"purpose, restart {node} to end this finding.");
        }

        if (archive.OtherWriter is { } other)
        {
            yield return new Finding(
                Severity.Weak, "archive-other-writer",
                $"Another cluster is writing the timeline {other} into the archive {location}, so a restore could "
                    + "take the wrong cluster's data.",
                "Give each cluster its own directory or prefix in --archive, also a restored copy. If that cluster "
                    + "was replaced, stop its nodes.");
        }
    }

    private static string AdviceFor(string problem, string location) =>
        problem.Contains(IsFile, StringComparison.Ordinal) ? "Move that file away, or set --archive to a directory."
        : problem.Contains(NoBucket, StringComparison.Ordinal) ? "Create the bucket, or correct its name in --archive."
        : problem.Contains(NoAccess, StringComparison.Ordinal)
            ? "Check the node's AWS credentials, and that they may list, get and put objects."
        : problem.Contains(NoTls, StringComparison.Ordinal)
            ? "If a private authority signed the server's certificate, set AWS_CA_BUNDLE to that authority's PEM file "
                + "and restart the node. Otherwise check the certificate's names and dates, and the endpoint's scheme."
        : problem.Contains(KeyOption, StringComparison.Ordinal) ? $"Give every node the same key in {KeyOption}."
        : problem.Contains(NotServing, StringComparison.Ordinal) ? "Restore the quorum, or resolve the alarm."
        : ArchiveSettings.IsBucket(location) ? $"Check the endpoint and region of {location}, and the network."
        : $"Check the mount, permissions and free space of {location}.";
}
