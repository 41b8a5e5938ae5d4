using System.Globalization;

namespace Kvorum.Benchmarks;

/// <summary>The positional arguments after a scenario's name.</summary>
internal sealed class Arguments(string[] values)
{
    public string[] Values => values;

    public string Text(int index, string fallback) => values.ElementAtOrDefault(index) ?? fallback;

    public int Count(int index, int fallback, int min = 1) =>
        index >= values.Length ? fallback
        : int.TryParse(values[index], NumberStyles.AllowThousands, null, out var count) && count >= min ? count
        : throw Unexpected(index, $"a whole number of at least {min}");

    public double Number(int index, double fallback) =>
        index >= values.Length ? fallback
        : double.TryParse(values[index], null, out var number) && double.IsFinite(number) && number > 0 ? number
        : throw Unexpected(index, "a number above 0");

    public TimeSpan Seconds(int index, double fallback) => TimeSpan.FromSeconds(Number(index, fallback));

    /// <summary>By default the first of the choices.</summary>
    public string OneOf(int index, params string[] choices) =>
        Text(index, choices[0]) is var text && choices.Contains(text)
            ? text
            : throw new UsageException($"Expected {string.Join(" or ", choices)}, found '{text}'.");

    /// <summary>Names separated by commas; by default, or for "all", every known one.</summary>
    public string[] Names(int index, IEnumerable<string> known)
    {
        string[] names = Text(index, "all") is not "all" and var text ? text.Split(',') : [.. known];
        return names.Except(known).FirstOrDefault() is { } unknown
            ? throw new UsageException($"Expected 'all' or any of {string.Join(',', known)}, found '{unknown}'.")
            : names;
    }

    public string Program(int index) => index < values.Length && File.Exists(values[index])
        ? Path.GetFullPath(values[index])
        : throw new UsageException($"Expected the path of a program as argument {index + 1}.");

    private UsageException Unexpected(int index, string expected) =>
        new($"Expected {expected} as argument {index + 1}, found '{values[index]}'.");
}

/// <summary>Ends the run with its message and exit code 2.</summary>
internal sealed class UsageException(string message) : Exception(message);
