using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Commands.Client;
using Kvorum.Server.Documents;
using Kvorum.Server.Lab;
using Spectre.Console;

namespace Kvorum.Commands.Lab;

/// <summary>Formats the output of the 'kvorum lab' commands.</summary>
internal static class LabOutput
{
    /// <summary>Prints a command's results, as a line for each or as one JSON document.</summary>
    /// <param name="results">The message and the response body of each action.</param>
    /// <param name="targets">The nodes whose processes the command acts on, which may well be unreachable.</param>
    public static void Did(string format, IReadOnlyList<(string Text, byte[] Answer)> results, string[] targets)
    {
        if (format == OutputFormat.Table)
        {
            foreach (var (text, response) in results)
            {
                Console.WriteLine(text);
                SayWhoMissedIt(response, targets);
            }

            return;
        }

        OutputFormat.Print(format, OutputFormat.Document(json =>
        {
            if (results.Count != 1)
            {
                json.WriteStartArray();
            }

            foreach (var (_, response) in results)
            {
                json.WriteRawValue(response);
            }

            if (results.Count != 1)
            {
                json.WriteEndArray();
            }
        }));
    }

    /// <summary>
    /// Describes a new fault, such as "n1-7 is the id of the fault that cuts n1 → n2 for 30 s." The id comes first,
    /// where scripts read it.
    /// </summary>
    public static string Begun(byte[] response)
    {
        var fault = NodeResponse.Read<LabFault>(response);
        var duration = fault.Until is { } until ? $" for {Seconds(until - fault.Started)}" : "";
        return $"{fault.Id} is the id of the fault that {fault.Text}{duration}.";
    }

    public static void Status(string format, byte[] response, IReadOnlyList<NodeReport> reports)
    {
        if (format == OutputFormat.Json)
        {
            Console.WriteLine(Json(response, reports));
            return;
        }

        var view = NodeResponse.Read<LabView>(response);
        if (format == OutputFormat.Simple)
        {
            foreach (var node in view.Nodes)
            {
                Console.WriteLine(string.Join(", ", CellsOf(node, reports)));
            }

            foreach (var fault in view.Faults)
            {
                Console.WriteLine(string.Join(", ", CellsOf(fault)));
            }

            return;
        }

        PrintTables(view, reports);
    }

    /// <summary>
    /// Adds each node's role, term and commit index to the lab's status, with the field names of 'kvorum status'.
    /// </summary>
    private static string Json(byte[] response, IReadOnlyList<NodeReport> reports)
    {
        var status = JsonNode.Parse(response)!; // The response is always an object with an array of named nodes.
        foreach (var node in status["nodes"]!.AsArray())
        {
            var report = ReportOf((string)node!["name"]!, reports);
            node["role"] = report?.State.ToLowerInvariant();
            node["term"] = report?.Term;
            node["commit_index"] = report?.CommitIndex;
        }

        return OutputFormat.Document(json => status.WriteTo(json));
    }

    private static void PrintTables(LabView view, IReadOnlyList<NodeReport> reports)
    {
        var nodes = Terminal.Table("NAME", "STATE", "ROLE", "TERM", "COMMITTED", "PID", "CLIENT URL");
        foreach (var node in view.Nodes)
        {
            var cells = CellsOf(node, reports);
            var colour = new Style(cells[1] == "up" ? Color.Green : cells[1] == "down" ? Color.Red : Color.Yellow);
            nodes.AddRow(cells.Select((cell, i) => i == 1 ? new Text(cell, colour) : new Text(cell)));
        }

        Terminal.Output().Write(nodes);
        Console.WriteLine();
        if (view.Faults.Count == 0)
        {
            Console.WriteLine("No active faults.");
        }
        else
        {
            var faults = Terminal.Table("FAULT", "WHAT", "SINCE", "ENDS", "BY");
            foreach (var fault in view.Faults)
            {
                faults.AddRow(CellsOf(fault).Select(cell => new Text(cell)));
            }

            Terminal.Output().Write(faults);
        }

        if (!view.HasOwner)
        {
            Console.WriteLine("Killing, pausing and starting processes requires 'kvorum up --lab'.");
        }
    }

    private static string[] CellsOf(LabMember node, IReadOnlyList<NodeReport> reports)
    {
        var report = ReportOf(node.Name, reports);
        return
        [
            node.Name,
            node.State == "down" && report is not null ? "no lab" : node.State,
            report?.State.ToLowerInvariant() ?? "-",
            report is null ? "-" : report.Term.ToString(CultureInfo.InvariantCulture),
            report is null ? "-" : report.CommitIndex.ToString(CultureInfo.InvariantCulture),
            node.Pid?.ToString(CultureInfo.InvariantCulture) ?? "-",
            node.Endpoint?.GetLeftPart(UriPartial.Authority) ?? "-",
        ];
    }

    /// <summary>Finds a node's status report; null if the node did not respond.</summary>
    private static NodeReport? ReportOf(string name, IReadOnlyList<NodeReport> reports) =>
        reports.FirstOrDefault(report => report.Problem is null && report.Name == name);

    private static string[] CellsOf(LabFault fault)
    {
        var now = DateTimeOffset.UtcNow;
        return
        [
            fault.Id,
            fault.Text,
            $"{Seconds(now - fault.Started)} ago",
            fault.Until is { } until ? $"in {Seconds(until - now)}" : "when healed",
            fault.Owner,
        ];
    }

    private static string Seconds(TimeSpan time) =>
        string.Create(CultureInfo.InvariantCulture, $"{Math.Max(0, time.TotalSeconds):0.#} s");

    private static void SayWhoMissedIt(byte[] response, string[] targets)
    {
        var missed = string.Join(", ", NodeResponse.Read<LabDelivery>(response).Missed?.Except(targets) ?? []);
        if (missed.Length > 0)
        {
            Console.Error.WriteLine($"{missed} will learn of this change once reachable.");
        }
    }
}
