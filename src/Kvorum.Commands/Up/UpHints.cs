using Kvorum.Commands.Client;
using Kvorum.Server.Input;

namespace Kvorum.Commands.Up;

/// <summary>Commands that 'up' suggests. They work as printed, in any directory.</summary>
internal sealed class UpHints(LocalAccess access)
{
    private const int ColumnsMax = 100;

    /// <summary>
    /// Returns the command that starts this program: 'kvorum' if it is on the PATH, and otherwise its full path.
    /// </summary>
    public static string[] Program() =>
        (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator)
            .Any(folder => Path.IsPathRooted(folder) && File.Exists(Path.Combine(folder, "kvorum")))
            ? ["kvorum"]
            : ProgramPath.ThisProgram();

    /// <summary>Formats a label followed by a client command. A long command is wrapped with backslashes.</summary>
    public string Line(string label, LocalNode node, params string[] words)
    {
        var lines = new List<string> { label };
        foreach (var part in Parts(node, words))
        {
            if (lines[^1] != label && $"{lines[^1]} {part} \\".Length > ColumnsMax)
            {
                lines[^1] += " \\";
                lines.Add(" ");
            }

            lines[^1] += $" {part}";
        }

        return string.Join(Environment.NewLine, lines);
    }

    private IEnumerable<string> Parts(LocalNode node, string[] words)
    {
        yield return LocalNode.LineOf(Program());
        yield return LocalNode.LineOf(words);
        var isDefault = node.ClientUrl is { Port: ClusterFile.PortDefault, Scheme: "http" };
        if (!isDefault || Environment.GetEnvironmentVariable("KVORUM_ENDPOINTS") is not null)
        {
            yield return $"--endpoints {LocalNode.UrlText(node.ClientUrl)}";
        }

        if (access.Certificates is { } tls)
        {
            yield return $"--cacert {UserInputText.ShellWord(tls.CaPath)}";
        }

        if (access.NeedsLogin)
        {
            yield return "--user root"
                + (access.PasswordPath is { } path ? $" --password-file {UserInputText.ShellWord(path)}" : "");
        }
    }
}
