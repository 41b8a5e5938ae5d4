using Spectre.Console;

namespace Kvorum.Commands;

/// <summary>
/// Creates consoles for formatted output. They use colours and cursor movement only on a terminal, and never if
/// NO_COLOR is set (no-color.org).
/// </summary>
internal static class Terminal
{
    /// <summary>
    /// The width that is assumed for redirected output, and for a terminal that does not report its size.
    /// </summary>
    public const int WidthUnlimited = 10_000;

    public static IAnsiConsole Output() => Create(Console.Out, Console.IsOutputRedirected);

    public static IAnsiConsole Error() => Create(Console.Error, Console.IsErrorRedirected);

    public static FittedTable Table(params string[] headings) => new(headings);

    private static IAnsiConsole Create(TextWriter writer, bool isRedirected)
    {
        var isPlain = isRedirected
            || Environment.GetEnvironmentVariable("NO_COLOR") is { Length: > 0 }
            || Environment.GetEnvironmentVariable("TERM") is "dumb";
        var console = AnsiConsole.Create(new AnsiConsoleSettings
        {
            Out = new AnsiConsoleOutput(writer),
            Ansi = isPlain ? AnsiSupport.No : AnsiSupport.Detect,
            ColorSystem = isPlain ? ColorSystemSupport.NoColors : ColorSystemSupport.Detect,
            Interactive = isPlain ? InteractionSupport.No : InteractionSupport.Detect,
        });
        console.Profile.Width = !isRedirected && Console.WindowWidth is > 0 and var width ? width : WidthUnlimited;
        return console;
    }
}
