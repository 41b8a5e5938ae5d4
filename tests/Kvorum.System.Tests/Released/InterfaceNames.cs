using System.Reflection;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace Kvorum.SystemTests.Released;

/// <summary>Reduces output to the names that programs depend on.</summary>
internal static class InterfaceNames
{
    /// <summary>A node reports these problems when other tests use its disk, so they come and go.</summary>
    private const string DiskCodes = "(?:disk-filling|slow-disk)";

    private const string DiskProblem = $$"""kvorum_problem\{code="{{DiskCodes}}",""";

    public static IEnumerable<string> Of(string output) => output switch
    {
        ['{' or '[', ..] when output[1] is not ('+' or '-' or '\'') => OfJson(FirstDocument(output), ""),
        ['#', ..] => Matches(output, @"^# TYPE (\S+) (\w+)", "$1:$2").Concat(
            Regex.Matches(output, $$"""(?m)^(?!{{DiskProblem}})(\w+)\{(?:(\w+)="[^"]*",?)+""").SelectMany(
                sample => sample.Groups[2].Captures.Select(label => $"{sample.Groups[1]}{{{label}}}"))),
        ['{', ..] => Matches(output, "'([a-z_]+)':", "$1"), // A Python dictionary.
        _ => Matches(output, @"(?<=^  |^  -\w, )(--?[a-z][\w-]*)(?: (<))?", "$1$2") // Options in a help text.
            .Select(option => option.Replace('<', '='))
            .Concat(Matches(output, @"^Usage:\n  \S+((?: [a-z][a-z-]*)*)", "kvorum$1"))
            .Select(name => name.Replace(' ', '/')),
    };

    /// <summary>Exit codes and problem types, most of which no healthy node produces.</summary>
    public static IEnumerable<string> OfConstants(Assembly assembly, string type) =>
        assembly.GetTypes().Single(one => one.Name == type).GetFields(BindingFlags.Public | BindingFlags.Static)
            .Select(field => field.IsLiteral
                ? $"{field.Name}={field.GetValue(null)}"
                : Regex.Replace($"{field.GetValue(null)}", @".*Name = (\S+), Status = (\d+).*", "$1=$2"));

    public static IEnumerable<string> OfOpenApi(string document) =>
        from path in FirstDocument(document).GetProperty("paths").EnumerateObject()
        from method in path.Value.EnumerateObject()
        where method.Value.ValueKind == JsonValueKind.Object
        select $"{method.Name}:{path.Name}";

    private static JsonElement FirstDocument(string text)
    {
        var reader = new Utf8JsonReader(System.Text.Encoding.UTF8.GetBytes(text));
        return JsonElement.ParseValue(ref reader);
    }

    private static IEnumerable<string> Matches(string text, string pattern, string result) =>
        Regex.Matches(text, pattern, RegexOptions.Multiline).Select(match => match.Result(result));

    /// <summary>A node's status has an object for each problem. <c>kvorum status</c> lists only the codes.</summary>
    private static bool IsDiskProblem(JsonElement item, string list)
    {
        var code = item.ValueKind is JsonValueKind.Object && item.TryGetProperty("code", out var field) ? field : item;
        return list.EndsWith(".problems", StringComparison.Ordinal) && Regex.IsMatch($"{code}", $"^{DiskCodes}$");
    }

    private static IEnumerable<string> OfJson(JsonElement value, string path) => value.ValueKind switch
    {
        // The forecast exists only while something fills the disk.
        JsonValueKind.Object when path.EndsWith(".health.disk", StringComparison.Ordinal) => [path],
        JsonValueKind.Object => value.EnumerateObject()
            .SelectMany(field => OfJson(field.Value, $"{path}.{field.Name}")).DefaultIfEmpty(path),
        JsonValueKind.Array => value.EnumerateArray().Where(item => !IsDiskProblem(item, path))
            .SelectMany(item => OfJson(item, $"{path}[]")).DefaultIfEmpty($"{path}[]"),
        JsonValueKind.String when $"{value}".StartsWith("urn:", StringComparison.Ordinal) => [$"{path}={value}"],
        JsonValueKind.String => [$"{path}:string"],
        JsonValueKind.Number => [$"{path}:number"],
        JsonValueKind.Null => [path],
        _ => [$"{path}:bool"],
    };
}
