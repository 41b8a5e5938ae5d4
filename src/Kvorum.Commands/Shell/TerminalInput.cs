using System.Text;

namespace Kvorum.Commands.Shell;

/// <summary>Reads lines from a terminal: passes key presses to the line editor and draws the edited line.</summary>
/// <param name="complete">Returns the candidates for Tab completion.</param>
internal sealed class TerminalInput(
    History history, Func<ShellCompletion, IReadOnlyList<string>> complete)
{
    /// <summary>
    /// The EOT character, which a closed terminal yields. A typed Ctrl-D has the same character, but also has a
    /// <see cref="ConsoleKey"/>.
    /// </summary>
    private const char EndOfInput = '\u0004';

    /// <summary>Enables bracketed paste, so that a pasted Tab is inserted and does not start completion.</summary>
    private const string EnableBracketedPaste = "\u001b[?2004h";

    private const string DisableBracketedPaste = "\u001b[?2004l";
    private const string PasteBegins = "200~";
    private const string PasteEnds = "201~";

    private readonly LineView _view = new();
    private bool _isPasting;

    /// <summary>The terminal's width, or 80 if it does not report its size.</summary>
    private static int Columns => Console.WindowWidth is > 0 and var columns ? columns : 80;

    private static int Rows => Console.WindowHeight is > 0 and var rows ? rows : 24;

    /// <summary>Waits for a line.</summary>
    /// <returns>Null at the end of input.</returns>
    public string? Read(string prompt)
    {
        try
        {
            return Edit(prompt);
        }
        catch (IOException)
        {
            return null; // The terminal is gone.
        }
    }

    private string? Edit(string prompt)
    {
        var editor = new LineEditor(history.Lines);
        Console.TreatControlCAsInput = true;
        Console.Write(EnableBracketedPaste);
        try
        {
            while (true)
            {
                // Redraw only when no input is pending, so that pasted text is drawn once instead of per character.
                if (!Console.KeyAvailable)
                {
                    Draw(prompt, editor, editor.Cursor);
                }

                var key = Console.ReadKey(intercept: true);
                if (key is { Key: ConsoleKey.None, KeyChar: '\0' or EndOfInput })
                {
                    return null; // The terminal is closed: the runtime would return this empty key forever.
                }

                if (key.Key is ConsoleKey.Escape && Console.KeyAvailable)
                {
                    var sequence = ReadSequence();
                    _isPasting = sequence == PasteBegins || (_isPasting && sequence != PasteEnds);
                    continue;
                }

                if (key.Key is ConsoleKey.Tab && _isPasting)
                {
                    editor.Insert("\t");
                    continue;
                }

                switch (editor.Press(key))
                {
                    case LineAction.Entered when Leave(prompt, editor) is { } line:
                        return line;
                    case LineAction.Entered:
                        editor = new LineEditor(history.Lines);
                        break;
                    case LineAction.Cancelled:
                        Leave(prompt, editor);
                        editor = new LineEditor(history.Lines);
                        break;
                    case LineAction.Ended:
                        Leave(prompt, editor);
                        return null;
                    case LineAction.ScreenCleared:
                        Console.Write(_view.ClearScreen());
                        break;
                    case LineAction.CompletionAsked:
                        Complete(prompt, editor);
                        break;
                    default:
                        break;
                }
            }
        }
        finally
        {
            Console.Write(DisableBracketedPaste);

            // Make Ctrl-C a signal again, so that it can cancel the command that runs next.
            Console.TreatControlCAsInput = false;
        }
    }

    /// <summary>Draws the finished line and moves the cursor below it.</summary>
    /// <returns>The line, or null if it is too long to run.</returns>
    private string? Leave(string prompt, LineEditor editor)
    {
        Draw(prompt, editor, editor.Text.Length);
        Console.Write(_view.Leave());
        if (!editor.IsTooLong)
        {
            return editor.Text;
        }

        Console.WriteLine(
            $"The line is longer than {LineEditor.CharactersMax} characters and was not run. "
                + "For such values: kvorum put KEY - < FILE");
        return null;
    }

    private void Complete(string prompt, LineEditor editor)
    {
        var completion = ShellCompletion.At(editor.Text[..editor.Cursor]);
        var candidates = completion.Candidates(complete(completion));
        if (!editor.IsListAsked || candidates.Count < 2)
        {
            editor.Complete(completion.Start, candidates);
            return;
        }

        Draw(prompt, editor, editor.Text.Length);
        Console.Write(_view.Leave());
        var list = new StringBuilder();
        var width = candidates.Max(ShownText.CellsOf) + 2;
        var perRow = Math.Max(1, Columns / width);
        for (var i = 0; i < candidates.Count; i++)
        {
            var isLast = (i + 1) % perRow == 0 || i == candidates.Count - 1;
            list.Append(candidates[i]);
            list.Append(isLast ? Environment.NewLine : new string(' ', width - ShownText.CellsOf(candidates[i])));
        }

        Console.Write(list);
    }

    private void Draw(string prompt, LineEditor editor, int cursor)
    {
        var shown = editor.SearchText is { } sought ? $"(search '{sought}') " : prompt;
        Console.Write(_view.Draw(shown, editor.Text, cursor, Columns, Rows));
    }

    /// <summary>
    /// Consumes an ECMA-48 control sequence up to its final letter or tilde, so that it is not inserted as text. The
    /// runtime delivers sequences that it does not recognise as Escape followed by characters.
    /// </summary>
    private static string ReadSequence()
    {
        var first = Console.ReadKey(intercept: true).KeyChar;
        var sequence = new StringBuilder();
        while (first is '[' or 'O' && Console.KeyAvailable && (sequence.Length == 0 || sequence[^1] is < '@' or > '~'))
        {
            sequence.Append(Console.ReadKey(intercept: true).KeyChar);
        }

        return sequence.ToString();
    }
}
