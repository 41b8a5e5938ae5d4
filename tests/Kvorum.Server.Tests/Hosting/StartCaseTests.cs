using Kvorum.Server.Documents;
using Kvorum.Server.Hosting.Startup;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Tests.Hosting;

public sealed class StartCaseTests
{
    private static readonly ServerOptions Plain = new()
    {
        Name = "n1",
        DataPath = "unused",
        ListenClientUrls = [],
        AdvertiseClientUrls = [],
        ListenPeerUrls = [new Uri("http://a:1")],
        InitialCluster = [new("n1", new Uri("http://a:1")), new("n2", new Uri("http://b:1"))],
    };

    private static readonly MemberMetadata Own = MemberMetadata.Initial(Plain, snapshot: null);
    private static readonly MemberMetadata Lone =
        MemberMetadata.Initial(Plain with { InitialCluster = [Plain.InitialCluster[0]] }, null);

    [Theory]
    [InlineData("empty", "", "Bootstrap")]
    [InlineData("empty", "join", "Join")]
    [InlineData("empty", "existing", "JoinAsAdded")]
    [InlineData("empty", "auto", "AutoJoin")]
    [InlineData("empty", "force", "RefuseForceWithoutData")]
    [InlineData("node", "", "Restart")]
    [InlineData("node", "join", "Restart")]
    [InlineData("node", "name", "Restart")]
    [InlineData("node", "token", "RefuseOtherToken")]
    [InlineData("node", "force", "Force")]
    [InlineData("forced", "force", "Restart")]
    [InlineData("half-forced", "", "ResumeForce")]
    [InlineData("replaced", "", "RefuseReplaced")]
    [InlineData("replaced", "join", "RefuseReplaced")]
    [InlineData("replaced", "auto", "RefuseReplaced")]
    [InlineData("replaced", "force", "Force")]
    [InlineData("forced and replaced", "force", "RefuseReplaced")]
    [InlineData("own note", "", "Restart")]
    [InlineData("own note", "name", "RefuseOtherNode")]
    [InlineData("joined note", "", "Restart")]
    [InlineData("copied note", "", "Bootstrap")]
    [InlineData("copied note", "join", "Join")]
    [InlineData("copied note", "auto", "AutoJoin")]
    public void A_directory_and_the_settings_select_one_case(string directory, string setting, string expected)
    {
        var state = directory switch
        {
            "empty" => new DirectoryState(null, HasIdentity: false),
            "own note" => new(Own, HasIdentity: false),
            "joined note" => new(Lone with { Token = null }, HasIdentity: false),
            "copied note" => new(Lone, HasIdentity: false),
            _ => new(Own, HasIdentity: true)
            {
                WasForced = directory.StartsWith("forced", StringComparison.Ordinal),
                IsForceInterrupted = directory == "half-forced",
                Replaced = directory.EndsWith("replaced", StringComparison.Ordinal) ? "reason" : null,
            },
        };
        var options = setting switch
        {
            "join" => Plain with { JoinUrls = [new Uri("http://b:2")] },
            "existing" => Plain with { IsExistingCluster = true },
            "auto" => Plain with { JoinsAutomatically = true },
            "force" => Plain with { ForcesNewCluster = true },
            "name" => Plain with { Name = "n2" },
            "token" => Plain with { InitialClusterToken = "other" },
            _ => Plain,
        };

        Assert.Equal(expected, state.CaseFor(options).ToString());
    }
}
