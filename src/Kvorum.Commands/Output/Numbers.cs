using System.CommandLine;
using System.CommandLine.Parsing;
using Kvorum.Protocol.Units;

namespace Kvorum.Commands;

/// <summary>Creates numeric options and arguments with range checks and Kvorum's own error messages.</summary>
internal static class Numbers
{
    /// <summary>Parses a number, or throws a <see cref="FormatException"/> that names the expected input.</summary>
    public delegate long Reader(string text, long min, long max);

    public static Option<long?> Option(string name, long min, long max, Reader? read = null) => new(name)
    {
        CustomParser = result => Parse(result, name, text => (read ?? Count)(text, min, max)),
    };

    public static Argument<long> Argument(string name, long min, long max, Reader? read = null) => new(name)
    {
        CustomParser = result => Parse(result, name, text => (read ?? Count)(text, min, max)) ?? 0,
    };

    private static long Count(string text, long min, long max) =>
        Quantity.Count(text) is { } number && number >= min && number <= max
            ? (long)number
            : throw new FormatException(
                max == long.MaxValue ? $"a whole number of {min} or more" : $"a whole number from {min} to {max}");

    private static long? Parse(ArgumentResult result, string name, Func<string, long> read)
    {
        var text = result.Tokens is [var token] ? token.Value : "";
        try
        {
            return read(text);
        }
        catch (FormatException e)
        {
            result.AddError($"{name}: expected {e.Message}, found '{text}'.");
            return null;
        }
    }
}
