using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Documents;
using Kvorum.Server.Hosting.Dashboard;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Server.Tests.Dashboard;

public sealed class BackupsRouteTests
{
    private const string Bucket = "s3://b/p/?endpoint=https://s:9000&region=eu";

    private static readonly ArchiveMoment Older = new("t", 5, DateTimeOffset.UnixEpoch);
    private static readonly ArchiveMoment Newer = new("t", 9, DateTimeOffset.UnixEpoch.AddHours(1));

    [Fact]
    public void Without_a_leader_the_newest_moment_of_a_former_one_is_shown_with_the_gaps_of_all()
    {
        NodeReport[] nodes =
        [
            Node("n1", Older, isWriting: false, new ArchiveGap(Older, "files are missing")),
            Node("n2", Newer, isWriting: false), new() { Name = "n3", Problem = "connection refused" },
        ];

        var shown = BackupsRoute.Of(nodes, "/keys/a key", isForRoot: true);

        var archive = shown["archive"];
        Assert.Equal(
            "n2 9 5 n3",
            $"{archive?["node"]} {archive?["newest"]?["revision"]} {archive?["missing"]?[0]?["after"]?["revision"]} "
                + shown["silent"]?[0]);
        Assert.Equal(
            $"kvorum snapshot restore '{Bucket}' --timeline t --archive-key-file '/keys/a key' --at latest",
            $"{archive?["restore"]}");
    }

    [Fact]
    public void During_a_gap_the_command_names_the_last_restorable_revision_and_only_root_gets_it()
    {
        NodeReport[] nodes =
            [Node("n1", Newer, isWriting: false), Node("n2", Older, isWriting: true, new ArchiveGap(Older, "lost"))];

        Assert.EndsWith("--at 5", $"{BackupsRoute.Of(nodes, null, isForRoot: true)["archive"]?["restore"]}");
        Assert.DoesNotMatch("kvorum|keys", BackupsRoute.Of(nodes, "/keys/a", isForRoot: false).ToJsonString());
    }

    [Theory]
    [InlineData(null, "n2 denied 9")]
    [InlineData("t", "n2 denied ")]
    public void A_failing_leader_is_shown_with_a_former_ones_moment_unless_that_is_lost(string? lost, string expected)
    {
        var failing = new ArchiveStatus(Bucket, true, null, null, 0, "denied", 1, 0) { LostTimeline = lost };
        NodeReport[] nodes = [Node("n1", Newer, isWriting: false), new() { Name = "n2", Archive = failing }];

        var archive = BackupsRoute.Of(nodes, null, isForRoot: true)["archive"];

        Assert.Equal(expected, $"{archive?["node"]} {archive?["problem"]} {archive?["newest"]?["revision"]}");
    }

    [Fact]
    public void A_gap_offers_the_moment_before_it_only_if_that_is_restorable()
    {
        var progress = new ArchiveProgress(Bucket, TimeProvider.System, NullLogger.Instance);

        Assert.Null(NewestAfterGap(1)); // Before the first full backup.
        progress.OnRestorable(progress.Current.Epoch, isRestorable: true);
        Assert.Equal(5, NewestAfterGap(5));
        Assert.Equal(5, NewestAfterGap(9));
        Assert.Equal(3, NewestAfterGap(3, isSurveyed: true));

        long? NewestAfterGap(long revision, bool isSurveyed = false)
        {
            progress.OnGap(new ArchiveFile("t/log", ArchiveFileKind.Log, 0, 1, revision, 0), "lost", isSurveyed);
            progress.Reset(null);
            return progress.Status().Newest?.Revision;
        }
    }

    private static NodeReport Node(string name, ArchiveMoment newest, bool isWriting, params ArchiveGap[] gaps) => new()
    {
        Name = name,
        Archive = new(Bucket, isWriting, null, null, 0, null, 0, gaps.Length) { Newest = newest, Missing = gaps },
    };
}
