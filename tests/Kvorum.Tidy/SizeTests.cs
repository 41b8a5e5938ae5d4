using Kvorum.Tidy.Source;

namespace Kvorum.Tidy;

/// <summary>A method fits a screen, a file a sitting, a line a window (docs/internals/style.md, "Shape").</summary>
public sealed class SizeTests
{
    private const int MethodLinesMax = 70;
    private const int FileLinesMax = 600;
    private const int TypeLinesMax = 600;
    private const int LineColumnsMax = 120;

    [Fact]
    public void No_method_is_longer_than_seventy_lines()
    {
        var tooLong = SourceFile.All
            .SelectMany(file => file.Methods().Select(method => (Name: $"{file.Path} {method.Name}", method.Lines)))
            .Where(method => method.Lines > MethodLinesMax)
            .GroupBy(method => method.Name, method => method.Lines)
            .ToDictionary(overloads => overloads.Key, overloads => overloads.Max(), StringComparer.Ordinal);

        Ratchet.Check("long-methods", $"A method has at most {MethodLinesMax} lines of code: split it.", tooLong);
    }

    [Fact]
    public void No_file_is_longer_than_six_hundred_lines()
    {
        var tooLong = SourceFile.All
            .Select(file => (path: file.Path, lines: file.CodeLines))
            .Where(file => file.lines > FileLinesMax)
            .ToDictionary(file => file.path, file => file.lines, StringComparer.Ordinal);

        Ratchet.Check("long-files", $"A file has at most {FileLinesMax} lines of code: split it.", tooLong);
    }

    [Fact]
    public void No_type_is_longer_than_six_hundred_lines_across_its_files() => Ratchet.Check(
        "long-types",
        $"A type has at most {TypeLinesMax} lines of code in all its files: move a part of its work to another type.",
        TypeLines(SourceFile.All).Where(type => type.Value > TypeLinesMax).ToDictionary());

    [Fact]
    public void Only_the_parts_of_one_type_add_up() => Assert.Equal(
        new Dictionary<string, int> { ["src/P N.A"] = 5, ["src/P N.A<T>"] = 1, ["src/P M.A"] = 1, ["src/Q N.A"] = 1 },
        TypeLines(
        [
            new("src/P/A.cs", "namespace N;\npartial class A\n{\nclass Nested;\n}"),
            new("src/P/Other/B.cs", "namespace N;\npartial class A;\nclass A<T>;"),
            new("src/P/C.cs", "namespace M; partial class A;"),
            new("src/Q/A.cs", "namespace N; partial class A;"),
        ]).ToDictionary());

    [Fact]
    public void No_line_is_wider_than_a_hundred_and_twenty_columns()
    {
        var tooWide = Repository.SourceFiles()
            .Select(path => (path, lines: WideLines(Repository.Read(path))))
            .Where(file => file.lines > 0)
            .ToDictionary(file => file.path, file => file.lines, StringComparer.Ordinal);

        Ratchet.Check(
            "wide-lines",
            $"A line has at most {LineColumnsMax} columns; here is how many lines of which file are wider.",
            tooWide);
    }

    private static IEnumerable<KeyValuePair<string, int>> TypeLines(IEnumerable<SourceFile> files) =>
        from file in files
        from type in file.Types()
        group type.Lines by $"{string.Join('/', file.Path.Split('/').Take(2))} {type.Name}" into parts
        select KeyValuePair.Create(parts.Key, parts.Sum());

    private static int WideLines(string text)
    {
        var count = 0;
        foreach (var line in text.AsSpan().EnumerateLines())
        {
            count += line.Length > LineColumnsMax ? 1 : 0;
        }

        return count;
    }
}
