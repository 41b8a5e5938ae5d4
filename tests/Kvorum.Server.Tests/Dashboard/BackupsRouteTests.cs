using Kvorum.Server.Dashboard;
using Kvorum.Server.Doctor;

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

    private static NodeReport Node(string name, ArchiveMoment newest, bool isWriting, params ArchiveGap[] gaps) => new()
    {
        Name = name,
        Archive = new(Bucket, isWriting, null, null, 0, null, 0, gaps.Length) { Newest = newest, Missing = gaps },
    };
}
