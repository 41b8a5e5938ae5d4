namespace Kvorum.TestSupport;

/// <summary>A part of the manual that is generated from the program.</summary>
public static class GeneratedPage
{
    /// <summary>Compares the text between two marks; KVORUM_REWRITE=1 rewrites it.</summary>
    public static void AssertCurrent(string file, string begin, string end, string expected)
    {
        var path = Repository.At(file);
        var page = File.ReadAllText(path);
        var from = page.IndexOf(begin, StringComparison.Ordinal) + begin.Length;
        var until = page.IndexOf(end, StringComparison.Ordinal);
        Assert.True(from >= begin.Length && until >= from, $"{file}: expected two marks around the generated text.");
        var written = page[..from] + expected + page[until..];
        if (Repository.IsRewriting)
        {
            File.WriteAllText(path, written);
        }

        var (stored, generated) = (File.ReadAllText(path).Split('\n'), written.Split('\n'));
        var same = stored.AsSpan().CommonPrefixLength(generated);
        Assert.True(
            same == stored.Length && same == generated.Length,
            $"{file} is out of date from line {same + 1}: run this test with KVORUM_REWRITE=1.\n"
            + $"Stored:    {stored.ElementAtOrDefault(same)}\nGenerated: {generated.ElementAtOrDefault(same)}");
    }
}
