using System.Text;

namespace Kvorum.Commands.Client;

/// <summary>Reads passwords from arguments, the environment and the terminal.</summary>
internal static class PasswordInput
{
    private const int LengthMax = 4096;

    /// <summary>Splits NAME[:PASSWORD] at the first colon.</summary>
    public static (string Name, string? Password) Split(string text) =>
        text.Split(':', 2) is [var name, var password] ? (name, password) : (text, null);

    /// <summary>
    /// Reads an environment variable, without the trailing newline that secret files often add; null if unset or empty.
    /// </summary>
    public static string? Variable(string name) =>
        Environment.GetEnvironmentVariable(name)?.TrimEnd('\r', '\n') is [_, ..] value ? value : null;

    /// <summary>Prompts on stderr, without echo.</summary>
    /// <param name="alternatives">The options that the error message suggests if there is no terminal.</param>
    public static string Prompt(string label, string alternatives)
    {
        if (Console.IsInputRedirected)
        {
            throw new UsageException($"{label}: cannot prompt because stdin is not a terminal. Use {alternatives}.");
        }

        // Read Ctrl-C as a key, because the command's signal handler could not interrupt the blocking read.
        Console.TreatControlCAsInput = true;
        try
        {
            _ = Console.KeyAvailable; // As a side effect, this turns off the terminal's echo before the prompt appears.
            Console.Error.Write($"{label}: ");
            return ReadLine();
        }
        finally
        {
            Console.TreatControlCAsInput = false;
            Console.Error.WriteLine();
        }
    }

    private static string ReadLine()
    {
        var typed = new StringBuilder();
        while (Console.ReadKey(intercept: true) is { Key: not ConsoleKey.Enter } key)
        {
            switch (key.KeyChar)
            {
                case '\x03' or '\x04': // Ctrl-C, Ctrl-D
                    throw new CommandFailedException(ExitCode.Interrupted, "Interrupted.");
                case '\x15': // Ctrl-U
                    typed.Clear();
                    break;
                case '\b' or '\x7f' when typed.Length > 0:
                    typed.Length -= char.IsLowSurrogate(typed[^1]) ? 2 : 1;
                    break;
                case var letter when !char.IsControl(letter) && typed.Length < LengthMax:
                    typed.Append(letter);
                    break;
            }
        }

        return typed.ToString();
    }
}
