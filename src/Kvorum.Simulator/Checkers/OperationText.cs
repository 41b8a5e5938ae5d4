using System.Globalization;

namespace Kvorum.Simulator;

/// <summary>Formats operations briefly, for violation messages and report pages.</summary>
internal static class OperationText
{
    public static string Show(Operation operation) => string.Create(
        CultureInfo.InvariantCulture,
        $"operation {operation.Number} (client {operation.Client}: {ShowSteps(operation)})");

    public static string ShowSteps(Operation operation)
    {
        var steps = string.Join("; ", operation.Steps.Select(Show));
        return operation.IsLocal ? $"local {steps}" : steps;
    }

    /// <summary>Formats the response, such as "k1 = a; read at revision 7".</summary>
    public static string ShowResponse(Operation operation)
    {
        if (operation.Outcome is not OperationOutcome.Done)
        {
            return operation.Outcome is OperationOutcome.NoEffect
                ? "refused: nothing was changed"
                : "no response: it may have taken effect, or still may";
        }

        if (!operation.Succeeded)
        {
            return "a comparison failed: nothing was changed";
        }

        var found = operation.Steps.Select(static step => (step.Kind, step.Seen) switch
        {
            (_, null) => "",
            (StepKind.Read or StepKind.ReadAt, { } seen) => $"{step.Key} = {ShowValue(seen.Value)}; ",
            (StepKind.Append, { } seen) => string.Create(
                CultureInfo.InvariantCulture, $"{step.Key} has length {seen.Length}; "),
            (StepKind.Delete, { Length: 0 }) => $"{step.Key} did not exist; ",
            _ => "",
        });
        var how = operation.IsWrite ? "done" : "read";
        return string.Create(
            CultureInfo.InvariantCulture, $"{string.Concat(found)}{how} at revision {operation.Revision}");
    }

    public static string Show(Step step) => step.Kind switch
    {
        StepKind.Read when step.Seen is { } seen => $"read {step.Key} = {ShowValue(seen.Value)}",
        StepKind.Read => $"read {step.Key}",
        StepKind.Write when step.Lease != 0 => string.Create(
            CultureInfo.InvariantCulture, $"write {step.Key} := {ShowValue(step.Argument)} on lease {step.Lease}"),
        StepKind.Write => $"write {step.Key} := {ShowValue(step.Argument)}",
        StepKind.Delete => $"delete {step.Key}",
        StepKind.Append when step.Seen is { } seen => string.Create(
            CultureInfo.InvariantCulture, $"append {step.Key} += {ShowValue(step.Argument)}, length {seen.Length}"),
        StepKind.Append => $"append {step.Key} += {ShowValue(step.Argument)}",
        StepKind.CompareValue => $"if {step.Key} = {ShowValue(step.Argument)}",
        StepKind.Grant => $"grant lease {step.Key} for {step.Argument} s",
        StepKind.KeepAlive => $"keep lease {step.Key} alive",
        StepKind.Revoke => $"revoke lease {step.Key}",
        StepKind.TimeToLive => $"query lease {step.Key}",
        StepKind.Compact => string.Create(CultureInfo.InvariantCulture, $"compact {step.Revision}"),
        _ => string.Create(CultureInfo.InvariantCulture, $"read {step.Key} at {step.Revision}")
            + (step.Seen is { } seen ? $" = {ShowValue(seen.Value)}" : ""),
    };

    private static string ShowValue(string? value) => value is null ? "nothing" : ValueTable.Cut(value);
}
