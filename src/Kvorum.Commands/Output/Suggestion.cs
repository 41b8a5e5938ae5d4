namespace Kvorum.Commands;

/// <summary>Finds the name that a mistyped word probably means.</summary>
internal static class Suggestion
{
    private const int TypedLengthMax = 64;

    /// <returns>A sentence such as " Did you mean 'get'?", or an empty string if no name is similar.</returns>
    public static string For(string typed, IEnumerable<string> names) =>
        Nearest(typed, names) is { } nearest ? $" Did you mean '{nearest}'?" : "";

    /// <returns>
    /// The most similar name, or null if none is close. Case, dashes and underscores are ignored, so data_dir and
    /// DataDir both match data-dir.
    /// </returns>
    public static string? Nearest(string typed, IEnumerable<string> names)
    {
        var word = typed.TrimStart('-').ToLowerInvariant();
        return names
            .Where(_ => word.Length is > 0 and <= TypedLengthMax)
            .Select(name => (Name: name, Distance: Distance(Letters(word), Letters(name))))
            .Where(match => match.Distance <= Math.Min(2, word.Length / 3) || SharePrefix(word, match.Name))
            .OrderBy(match => match.Distance)
            .Select(match => match.Name)
            .FirstOrDefault();
    }

    /// <summary>Whether two names are within the given edit distance, ignoring case, dashes and underscores.</summary>
    public static bool IsWithin(int edits, string typed, string name) => typed.Length <= TypedLengthMax
        && Distance(Letters(typed.ToLowerInvariant()), Letters(name.ToLowerInvariant())) <= edits;

    private static string Letters(string name) => string.Concat(name.Where(letter => letter is not ('-' or '_')));

    private static bool SharePrefix(string word, string name) =>
        name.TrimStart('-') is { Length: >= 3 } bare && word.Length >= 3
        && (bare.StartsWith(word, StringComparison.Ordinal) || word.StartsWith(bare, StringComparison.Ordinal));

    /// <summary>
    /// Computes the edit distance, in which swapping two adjacent characters is one edit (optimal string alignment).
    /// </summary>
    private static int Distance(string a, string b)
    {
        var cost = new int[a.Length + 1, b.Length + 1];
        for (var i = 0; i <= a.Length; i++)
        {
            for (var j = 0; j <= b.Length; j++)
            {
                cost[i, j] = i == 0 || j == 0 ? i + j : Math.Min(
                    Math.Min(cost[i - 1, j], cost[i, j - 1]) + 1, cost[i - 1, j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1));
                if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                {
                    cost[i, j] = Math.Min(cost[i, j], cost[i - 2, j - 2] + 1);
                }
            }
        }

        return cost[a.Length, b.Length];
    }
}
