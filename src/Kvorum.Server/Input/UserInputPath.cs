namespace Kvorum.Server.Input;

/// <summary>
/// Cleans up and checks user-supplied paths for which no shell has removed quotes or expanded "~". Almost any text is a
/// valid relative path, so a stray quote would otherwise silently put data outside the intended volume.
/// </summary>
internal static class UserInputPath
{
    private static readonly char[] Separators = [Path.DirectorySeparatorChar, Path.AltDirectorySeparatorChar];

    /// <summary>Returns the intended path: removes surrounding quotes and white space, and expands "~".</summary>
    /// <param name="isInUse">
    /// Tests whether the path as typed is already in use, in which case it is not cleaned. The default tests for an
    /// existing file.
    /// </param>
    /// <param name="root">The base for a relative path; by default the path stays relative.</param>
    /// <exception cref="FormatException">The path looks mistyped; the message says what was expected.</exception>
    public static string Resolve(string text, Func<string, bool>? isInUse = null, string root = "")
    {
        if ((isInUse ?? File.Exists)(Path.Combine(root, text)))
        {
            return Path.Combine(root, text);
        }

        var clean = ExpandHome(UserInputText.Clean(text));
        if (clean.Length == 0)
        {
            throw new FormatException("a path, not empty");
        }

        // Check only the parts of the path that do not exist yet. Existing ones are accepted whatever their names.
        var path = Path.Combine(root, clean);
        for (var part = path; part is { Length: > 0 } && !Path.Exists(part); part = Path.GetDirectoryName(part))
        {
            if (MistakeInName(Path.GetFileName(part)) is { } mistake)
            {
                throw new FormatException($"a path without {mistake}");
            }
        }

        return path;
    }

    /// <summary>Like <see cref="Resolve"/>, but names the option in the error.</summary>
    /// <exception cref="ArgumentException">The path looks mistyped.</exception>
    public static string ResolveOption(string option, string text, Func<string, bool>? isInUse = null, string root = "")
    {
        try
        {
            return Resolve(text, isInUse, root);
        }
        catch (FormatException e)
        {
            throw new ArgumentException($"{option}: expected {e.Message}, found {UserInputText.Quote(text)}.", e);
        }
    }

    /// <summary>What looks unintended in a path, such as "a stray quote"; null if nothing does.</summary>
    public static string? MistakeIn(string path) =>
        path.Split(Separators).Select(MistakeInName).FirstOrDefault(mistake => mistake is not null);

    private static string ExpandHome(string path)
    {
        if (path.Split(Separators)[0] != "~")
        {
            return path;
        }

        var home = Environment.GetFolderPath(
            Environment.SpecialFolder.UserProfile, Environment.SpecialFolderOption.DoNotVerify);

        // Treat "/" as no home directory: container runtimes set HOME to "/" for a user without one.
        return home.Length > 1
            ? home + path[1..]
            : throw new FormatException("a path without '~', because this user has no home directory");
    }

    private static string? MistakeInName(string name) => name switch
    {
        [] => null,
        _ when name.Any(char.IsControl) => "a control character",
        _ when name.Contains('\uFFFD', StringComparison.Ordinal) => "bytes that are not UTF-8",
        _ when name.Contains(" # ", StringComparison.Ordinal) => "a trailing comment",
        _ when UserInputText.IsQuote(name[0]) || UserInputText.IsQuote(name[^1])
            || name.Contains('"', StringComparison.Ordinal) => "a stray quote",
        _ when UserInputText.IsBlank(name[0]) || UserInputText.IsBlank(name[^1]) => "white space around a name",
        ['~', ..] => "an unexpanded '~'",
        _ when HasVariable(name) => "an unexpanded variable",
        ['=', ..] or ['-', '-', ..] => "a leading '=' or '--'",
        _ when !OperatingSystem.IsWindows() && (name[^1] == ':' || name.Contains('\\', StringComparison.Ordinal)) =>
            "a drive letter, URL scheme or backslash",
        _ => null,
    };

    private static bool HasVariable(string name) => name is ['$', _, ..] or ['%', _, .., '%']
        || ((string[])["${", "$(", "{{"]).Any(start => name.Contains(start, StringComparison.Ordinal));
}
