using System.CommandLine;
using System.Text.Json.Nodes;
using Kvorum.Commands.Client;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Hosting.Doctor;
using Spectre.Console;

namespace Kvorum.Commands.Doctor;

/// <summary>'kvorum doctor': lists a cluster's problems and their remedies.</summary>
internal static class DoctorCommand
{
    /// <summary>The timeout of a status request, after which the node counts as unresponsive.</summary>
    public static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(5);

    public static Command Create()
    {
        var command = new Command(
            "doctor",
            "List cluster problems and remedies, most severe first. Exits with 1 on a problem, 4 if no node responds.");
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var timeout = cluster.Options.Timeout;
            var examination = new Examination(
                cluster, cluster.Options.Endpoints, timeout < ResponseTimeout ? timeout : ResponseTimeout);
            var checkup = await examination.RunAsync(cancel).ConfigureAwait(false);
            var findings = Diagnosis.Of(checkup);
            var format = parsed.Format();
            if (format != OutputFormat.Table)
            {
                OutputFormat.Print(format, Json(checkup, findings));
            }
            else
            {
                Print(checkup, findings);
            }

            return findings.Count == 0 ? ExitCode.Done
                : checkup.Responding.Any() ? ExitCode.Failed
                : ExitCode.Unavailable;
        });
    }

    private static void Print(Checkup checkup, IReadOnlyList<Finding> findings)
    {
        var console = Terminal.Output();
        foreach (var finding in findings)
        {
            var colour = finding.Severity switch
            {
                Severity.Broken => Color.Red,
                Severity.Weak => Color.Yellow,
                _ => Color.Blue,
            };
            var style = new Style(colour, decoration: Decoration.Bold);
            console.Write(new Text(finding.SeverityName.ToUpperInvariant(), style));
            Console.WriteLine($": {finding.What}");
            Console.WriteLine($"  What to do: {finding.ToDo}");
            Console.WriteLine();
        }

        foreach (var line in ShortagesOf(checkup).Concat(DiskFindings.Outlook(checkup))
            .Concat(NotesOf(checkup).Select(note => $"{note}")))
        {
            Console.WriteLine(line);
        }

        var names = string.Join(", ", checkup.Responding.Select(node => node.Name));
        Console.WriteLine(findings.Count == 0
            ? Diagnosis.Summary(checkup)
            : $"{(findings.Count == 1 ? "1 finding" : $"{findings.Count} findings")}; "
                + $"{(names.Length > 0 ? names : "no node")} responded.");
    }

    private static string Json(Checkup checkup, IReadOnlyList<Finding> findings) => OutputFormat.Document(new JsonObject
    {
        ["findings"] = findings.Select(finding => new JsonObject
        {
            ["severity"] = finding.SeverityName,
            ["code"] = finding.Code,
            ["what"] = finding.What,
            ["to_do"] = finding.ToDo,
            ["nodes"] = finding.Nodes.ToJson(),
        }).ToJson(),
        ["answered"] = checkup.Responding.Select(node => node.Name).ToJson(),
        ["outlook"] = DiskFindings.Outlook(checkup).ToJson(),
        ["shortages"] = ShortagesOf(checkup).ToJson(),
        ["notes"] = NotesOf(checkup).Select(note => new JsonObject
        {
            ["code"] = note.Code,
            ["what"] = note.What,
            ["to_do"] = note.ToDo,
            ["nodes"] = note.Nodes.ToJson(),
        }).ToJson(),
    });

    private static IReadOnlyList<Note> NotesOf(Checkup checkup) =>
        Notes.Of([.. checkup.Responding.Select(node => node.Now)]);

    /// <summary>
    /// Describes the resources that each node has recently run short of. These lines are only informational, and do not
    /// affect the exit code.
    /// </summary>
    private static IEnumerable<string> ShortagesOf(Checkup checkup) => checkup.Responding.SelectMany(
        node => (node.Now.SelfCheck?.Shortages ?? []).Select(shortage => $"Recently on {node.Name}: {shortage}"));
}
