using System.Text.Json;
using Microsoft.Extensions.Configuration;

namespace Kvorum.Client;

/// <summary>Finds the settings that options binding would silently ignore.</summary>
internal static class SettingMistakes
{
    public static string PathOf(string key) =>
        key.Replace("/", ConfigurationPath.KeyDelimiter, StringComparison.Ordinal);

    /// <param name="settings">The settings, in the order in which they are applied; null if not text.</param>
    /// <returns>
    /// The key of each faulty setting, with a description of its problem. The description never quotes the setting's
    /// value.
    /// </returns>
    public static IEnumerable<(string Key, string Problem)> In(IEnumerable<KeyValuePair<string, string?>> settings)
    {
        var keys = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);
        foreach (var (key, value) in settings)
        {
            if (value is null)
            {
                yield return (key, "its value is not valid UTF-8.");
                continue;
            }

            if (keys.TryGetValue(PathOf(key), out var overridden))
            {
                yield return (overridden, $"'{key}' names the same setting and wins. Delete one of them.");
            }

            keys[PathOf(key)] = key;
            if (ProblemOf(key, value) is { } problem)
            {
                yield return (key, problem);
            }
        }
    }

    private static string? ProblemOf(string key, string value) =>
        key.Contains("__", StringComparison.Ordinal)
            ? "'__' separates sections only in environment variables. Use '/'."
        : PathOf(key).Split(ConfigurationPath.KeyDelimiter).Any(part => part.Length == 0 || part != part.Trim())
            ? "a part of its name is empty, or begins or ends with a space."
        : IsJsonContainer(value)
            ? $"JSON is not expanded, so it binds only to a string. Write a key for each item, such as '{key}/0' or "
                + $"'{key}/Name', or move the document out of the prefix and read it with AddKvorumJson."
        : null;

    private static bool IsJsonContainer(string value)
    {
        if (value.AsSpan().Trim() is not (['[', .., ']'] or ['{', .., '}']))
        {
            return false;
        }

        try
        {
            JsonDocument.Parse(value, new() { AllowTrailingCommas = true }).Dispose();
            return true;
        }
        catch (JsonException)
        {
            return false; // The value starts like JSON but is not JSON. It may be a format string.
        }
    }
}
