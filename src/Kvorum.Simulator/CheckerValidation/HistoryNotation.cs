using System.Globalization;

namespace Kvorum.Simulator;

/// <summary>
/// Parses a compact notation for histories. "|" separates points in time, "&amp;" starts each of several concurrent
/// operations, and "," separates steps. The prefix "no" marks an operation without effect, and "un" an unknown outcome.
/// </summary>
/// <remarks>
/// A step is one of: "w key value" (write); "r key value/modRevision" (read; the value is "-" for an absent key and
/// "[a,b]" for a list); "a key item length" (append); "c key expected value" (compare, then write). Each step is
/// followed by the operation's revision, or by 0 if the response reported none.
/// </remarks>
internal static class HistoryNotation
{
    public static List<Operation> ParseAfter(IReadOnlyList<Operation> beginning, string text)
    {
        List<Operation> history = [.. beginning];
        var revisions = beginning.Select(operation => operation.Revision).Append(1).Max() - 1;
        var now = beginning.Where(operation => operation.Returned < long.MaxValue)
            .Select(operation => operation.Returned)
            .Append(0)
            .Max();
        foreach (var moment in text.Split('|', StringSplitOptions.TrimEntries))
        {
            now += 100;
            const StringSplitOptions Trimmed = StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries;
            foreach (var operation in moment.Split('&', Trimmed))
            {
                history.Add(ParseOperation(operation, history.Count, now, revisions));
            }
        }

        return history;
    }

    private static Operation ParseOperation(string text, int number, long now, long revisions)
    {
        var outcome = text.StartsWith("no ", StringComparison.Ordinal) ? OperationOutcome.NoEffect
            : text.StartsWith("un ", StringComparison.Ordinal) ? OperationOutcome.Unknown
            : OperationOutcome.Done;
        var steps = new List<Step>();
        var revision = 0L;
        foreach (var part in (outcome == OperationOutcome.Done ? text : text[3..]).Split(", "))
        {
            var words = part.Split(' ');
            revision = outcome == OperationOutcome.Done ? Number(words[^1]) : 0;
            steps.AddRange(Steps(words, outcome == OperationOutcome.Done, revisions));
        }

        return new Operation(
            number, 100 + number, now + 10, outcome == OperationOutcome.Unknown ? long.MaxValue : now + 90, outcome,
            revision == 0 ? 0 : revision + revisions, steps.Exists(step => step.Kind != StepKind.Read), false, true,
            steps);
    }

    private static IEnumerable<Step> Steps(string[] words, bool isAnswered, long revisions)
    {
        var key = $"story.{words[1]}";
        switch (words[0])
        {
            case "w":
                yield return new Step(StepKind.Write, key, words[2], null);
                break;
            case "a":
                var length = words.Length > 4 ? Number(words[3]) : 0;
                yield return new Step(
                    StepKind.Append, key, words[2], isAnswered && length > 0 ? new Observation(null, 0, length) : null);
                break;
            case "c":
                yield return new Step(StepKind.CompareValue, key, words[2], null);
                yield return new Step(StepKind.Write, key, words[3], null);
                break;
            default:
                yield return new Step(StepKind.Read, key, null, Seen(words[2].Split('/'), revisions));
                break;
        }
    }

    private static Observation Seen(string[] parts, long revisions)
    {
        var value = parts[0] switch
        {
            "-" => null,
            ['[', .. var items, ']'] => $"[\"{items.Replace(",", "\",\"", StringComparison.Ordinal)}\"]",
            var text => text,
        };
        return new Observation(value, parts.Length > 1 ? Number(parts[1]) + revisions : 0, 0);
    }

    private static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);
}
