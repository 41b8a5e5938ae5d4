namespace Kvorum.Tidy;

/// <summary>The build of this project runs protoc; the product compiles a committed copy of its output.</summary>
public sealed class GeneratedCodeTests
{
    private const string Committed = "proto/generated";
    private const string Fresh = "tests/Kvorum.Tidy/obj/generated";

    [Fact]
    public void The_committed_messages_are_what_protoc_generates()
    {
        var fresh = Read(Fresh);
        Assert.Equal(Repository.Files("*.proto").Count, fresh.Count);
        if (Repository.IsRewriting)
        {
            Directory.Delete(Repository.At(Committed), recursive: true);
            fresh.ForEach(file => Repository.Write($"{Committed}/{file.Name}", file.Text));
        }

        var committed = Read(Committed);
        Findings.MustBeEmpty(
            [.. fresh.Except(committed).Concat(committed.Except(fresh)).Select(file => file.Name).Distinct()],
            $"These files of {Committed} do not match their definitions. Regenerate them (KVORUM_REWRITE=1):");
    }

    private static List<(string Name, string Text)> Read(string folder) =>
    [
        .. from path in Directory.GetFiles(Repository.At(folder), "*.cs", SearchOption.AllDirectories)
           select (Path.GetRelativePath(Repository.At(folder), path), File.ReadAllText(path).ReplaceLineEndings("\n")),
    ];
}
