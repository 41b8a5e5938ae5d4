using System.Text.RegularExpressions;
using Kvorum.Tidy.Source;

namespace Kvorum.Tidy;

public sealed class SourceFileTests
{
    /// <summary>Git for Windows refuses a full path of 260 characters. The rest is for the clone's folder.</summary>
    private const int PathCharactersMax = 120;

    private static readonly SourceFile Shape = new("Shape.cs", """
        class Shape
        {
            // Sides
            [Obsolete("Sides")]
            int Area()
            {
                return $"{Sides} Sides".Length;
            }

            int Sides => 4;
        }
        """);

    [Fact]
    public void No_path_is_too_long_for_Git_on_Windows() => Findings.MustBeEmpty(
        [.. Repository.Files("*").Where(path => path.Length > PathCharactersMax)],
        $"A path has at most {PathCharactersMax} characters. Shorten it, or pack the fixture into an archive:");

    [Fact]
    public void Methods_are_measured_without_attributes_and_comments() =>
        Assert.Equal([("Shape.Area", 4), ("Shape.Sides", 1)], Shape.Methods());

    [Fact]
    public void Comments_and_blank_lines_do_not_count_but_the_lines_of_a_string_do()
    {
        var file = new SourceFile("Text.cs", """
            namespace N;

            class Text
            {
                /// <summary>A summary.</summary>
                string Get()
                {
                    /* A comment
                       of two lines. */

                    return @"first
                        // second
                        third"; // A trailing comment.
                }
            }

            """);

        Assert.Equal([("Text.Get", 6)], file.Methods());
        Assert.Equal([("N.Text", 9)], file.Types());
        Assert.Equal(10, file.CodeLines);
    }

    [Fact]
    public void A_search_skips_comments_and_strings() =>
        Assert.Equal(["Shape.cs:7: Sides", "Shape.cs:10: Sides"], Shape.FindInCode(new Regex("Sides")));
}
