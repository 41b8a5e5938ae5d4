using System.Reflection;
using Kvorum.Tidy.Assemblies;

namespace Kvorum.Tidy;

/// <summary>
/// What is public is a decision. Approved/PROJECT.txt is the released API, which KVORUM_REWRITE never touches;
/// Approved/PROJECT.Unreleased.txt lists what was added since. A release moves those lines to the first file.
/// </summary>
public sealed class PublicApiTests
{
    private const string Separator = " » ";

    public static TheoryData<string> Projects { get; } =
    [
        "Kvorum.Aspire.Client", "Kvorum.Aspire.Hosting",
        "Kvorum.Raft", "Kvorum.Kv", "Kvorum.Node", "Kvorum.Server", "Kvorum.Client", "Kvorum.Testing",
        "Kvorum.Client.AspNetCore", "Kvorum.DistributedLock", "Kvorum.Orleans", "Kvorum.RocksDb",
    ];

    [Theory]
    [MemberData(nameof(Projects))]
    public void The_released_api_keeps_working(string project) => Findings.MustBeEmpty(
        BreakingChanges(Released(project), Built(project)),
        $"This breaks programs built against the released {project}. Keep each member (mark it [Obsolete], add an "
            + "overload), and give new members of released types a default:");

    [Theory]
    [MemberData(nameof(Projects))]
    public void Additions_to_the_public_api_are_approved(string project)
    {
        var path = $"tests/Kvorum.Tidy/Approved/{project}.Unreleased.txt";
        var added = Built(project).Except(Released(project)).ToList();
        if (Repository.IsRewriting)
        {
            Repository.Write(path, string.Concat(added.Select(line => line + "\n")));
        }

        var approved = Entries(Repository.Read(path));
        Findings.MustBeEmpty(
            [.. Marked("-", approved.Except(added)), .. Marked("+", added.Except(approved))],
            $"The additions to {project} are not those in {path}. If you meant it, run "
                + "KVORUM_REWRITE=1 dotnet test tests/Kvorum.Tidy and commit the difference; else make it internal:");
    }

    [Theory]
    [InlineData("class A.T\n    Void M(Int32 a)\n    Void N()\nclass A.U\n    abstract Void M()", 0)]
    [InlineData("class A.T", 1)]
    [InlineData("class A.T\n    Void M(Int32 renamed)", 1)]
    [InlineData("class B.T\n    Void M(Int32 a)", 2)]
    [InlineData("class A.T\n    Void M(Int32 a)\n    abstract Void N()\n    required Int32 P { init; }", 2)]
    public void Removing_moving_and_requiring_members_are_breaking_changes(string built, int count) =>
        Assert.Equal(count, BreakingChanges(Entries("class A.T\n    Void M(Int32 a)"), Entries(built)).Count);

    private static List<string> Released(string project) =>
        Entries(Repository.Read($"tests/Kvorum.Tidy/Approved/{project}.txt"));

    private static List<string> Built(string project) =>
        Entries(ApiSurface.Of(Assembly.LoadFrom(BuiltAssembly.PathOf(project))));

    private static List<string> BreakingChanges(List<string> released, List<string> built)
    {
        var obligations = built.Except(released).Where(line => line.Split(Separator) is [var type, var member]
            && released.Contains(type) && member.Split(' ')[0] is "abstract" or "required");
        return [.. Marked("-", released.Except(built)), .. Marked("+", obligations)];
    }

    private static IEnumerable<string> Marked(string mark, IEnumerable<string> lines) =>
        lines.Select(line => $"{mark} {line}");

    /// <summary>One entry per type and per member; an indented line is a member of the type above it.</summary>
    private static List<string> Entries(string text)
    {
        var type = "";
        var result = new List<string>();
        foreach (var line in text.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            type = line.StartsWith(' ') ? type : line;
            result.Add(line.StartsWith(' ') ? type + Separator + line.Trim() : line);
        }

        return result;
    }
}
