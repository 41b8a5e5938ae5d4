using System.Text;

namespace Kvorum.Commands.Shell;

/// <summary>Reads lines from a terminal: keys go to the editor, what it has made of them to the screen.</summary>
/// <param name="complete">What could stand at the cursor, from the line up to it.</param>
internal sealed class TerminalInput(
    History history, Func<ShellCompletion, IReadOnlyList<string>> complete)
{
    /// <summary>As a key it is Ctrl-D, with a name.</summary>
    private const char EndOfInput = '\u0004';

    /// <summary>Asks the terminal to say what is pasted: a Tab in a value is a character then, and no wish.</summary>
    private const string TellPastes = "\u001b[?2004h";

    private const string TellPastesNoMore = "\u001b[?2004l";
    private const string PasteBegins = "200~";
    private const string PasteEnds = "201~";

    private readonly LineView _view = new();
    private bool _isPasting;

    /// <summary>Some terminals do not tell their size: then it is what terminals have had for long.</summary>
    private static int Columns => Console.WindowWidth is > 0 and var columns ? columns : 80;

    private static int Rows => Console.WindowHeight is > 0 and var rows ? rows : 24;

    /// <summary>Waits for a line.</summary>
    /// <returns>Null when no more lines come.</returns>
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
        Console.Write(TellPastes);
        try
        {
            while (true)
            {
                // Pasted text is drawn once, not letter by letter.
                if (!Console.KeyAvailable)
                {
                    Draw(prompt, editor, editor.Cursor);
                }

                var key = Console.ReadKey(intercept: true);
                if (key is { Key: ConsoleKey.None, KeyChar: '\0' or EndOfInput })
                {
                    return null; // So the runtime tells that the terminal is gone, again and again.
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
                    case LineAction.GivenUp:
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
            Console.Write(TellPastesNoMore);
            Console.TreatControlCAsInput = false; // While a command runs, Ctrl-C ends it.
        }
    }

    /// <summary>Ends the line on the screen.</summary>
    /// <returns>Null when it is too long to be run.</returns>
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
        var place = ShellCompletion.At(editor.Text[..editor.Cursor]);
        var candidates = place.Candidates(complete(place));
        if (!editor.IsListAsked || candidates.Count < 2)
        {
            editor.Complete(place.Start, candidates);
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
        var shown = editor.Sought is { } sought ? $"(search '{sought}') " : prompt;
        Console.Write(_view.Draw(shown, editor.Text, cursor, Columns, Rows));
    }

    /// <summary>
    /// What the runtime does not know comes as Escape and letters: digits and semicolons up to the letter or tilde that
    /// ends it (ECMA-48, control sequences). They are no text.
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
