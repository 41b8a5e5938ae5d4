using System.Globalization;

namespace Kvorum.Benchmarks;

/// <summary>The positional arguments after a scenario's name.</summary>
internal sealed class Arguments(string[] values)
{
    public string[] Values => values;

    public string Text(int index, string fallback) => values.ElementAtOrDefault(index) ?? fallback;

    /// <summary>A whole number of at least <paramref name="min"/>. The fallback itself is always allowed.</summary>
    public int Count(int index, int fallback, int min = 1) =>
        index >= values.Length ? fallback
        : int.TryParse(values[index], NumberStyles.AllowThousands, CultureInfo.InvariantCulture, out var count)
            && count >= Math.Min(min, fallback) ? count
        : throw new UsageException($"Expected a whole number of at least {Math.Min(min, fallback)} as argument "
            + $"{index + 1}, found '{values[index]}'.");

    public TimeSpan Seconds(int index, double fallback) =>
        TimeSpan.FromSeconds(index < values.Length ? double.Parse(values[index], null) : fallback);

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
}

/// <summary>Ends the run with its message and exit code 2.</summary>
internal sealed class UsageException(string message) : Exception(message);
