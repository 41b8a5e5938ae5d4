using System.Globalization;

namespace Kvorum.Commands.Shell;

/// <summary>The result of a key press in the line editor.</summary>
internal enum LineAction
{
    /// <summary>Editing continues. The text or the cursor may have changed.</summary>
    Edited = 0,

    /// <summary>Enter: the line is to be run.</summary>
    Entered = 1,

    /// <summary>Ctrl-C: the line is discarded.</summary>
    Cancelled = 2,

    /// <summary>Ctrl-D on an empty line: end of input.</summary>
    Ended = 3,

    /// <summary>Ctrl-L: the screen is to be cleared.</summary>
    ScreenCleared = 4,

    /// <summary>Tab: the caller must pass the candidates to <see cref="LineEditor.Complete"/>.</summary>
    CompletionAsked = 5,
}

/// <summary>
/// Applies key presses to the text and cursor of one input line. It performs no I/O and uses no clock.
/// </summary>
/// <param name="history">Earlier lines, the oldest first.</param>
internal sealed class LineEditor(IReadOnlyList<string> history)
{
    /// <summary>
    /// The maximum line length. A longer line is rejected, so that a truncated value is never written.
    /// </summary>
    public const int CharactersMax = 20_000;

    private int _entry = history.Count; // The history entry being edited. An index of history.Count means the new line.
    private int _tooLongEntry = -1;
    private string _draft = "";
    private string _cut = "";
    private string? _searchText;
    private bool _wasTab;

    public string Text { get; private set; } = "";

    /// <summary>The cursor's index in the text, from 0 to the text's length.</summary>
    public int Cursor { get; private set; }

    /// <summary>Whether input was dropped because the line exceeded its maximum length.</summary>
    public bool IsTooLong => _tooLongEntry == _entry;

    /// <summary>The text of the Ctrl-R history search; null if no search is active.</summary>
    public string? SearchText => _searchText;

    public LineAction Press(ConsoleKeyInfo key)
    {
        var isControl = (key.Modifiers & ConsoleModifiers.Control) != 0;
        var isAlt = (key.Modifiers & ConsoleModifiers.Alt) != 0;
        var wasTab = _wasTab;
        _wasTab = false;
        if (_searchText is not null && Search(key, isControl))
        {
            return LineAction.Edited;
        }

        _searchText = null;
        switch (key.Key)
        {
            case ConsoleKey.Enter:
                Cursor = Text.Length;
                return LineAction.Entered;
            case ConsoleKey.Tab:
                _wasTab = true;
                IsListAsked = wasTab;
                return LineAction.CompletionAsked;
            case ConsoleKey.C when isControl && !isAlt:
                return LineAction.Cancelled;
            case ConsoleKey.D when isControl && !isAlt && Text.Length == 0:
                return LineAction.Ended;
            case ConsoleKey.L when isControl && !isAlt:
                return LineAction.ScreenCleared;
            default:
                Edit(key, isControl, isAlt);
                return LineAction.Edited;
        }
    }

    /// <summary>Whether Tab was pressed twice in a row, which requests the list of candidates.</summary>
    public bool IsListAsked { get; private set; }

    /// <summary>Inserts text at the cursor.</summary>
    public void Insert(string text)
    {
        if (Text.Length + text.Length > CharactersMax)
        {
            _tooLongEntry = _entry;
            return;
        }

        Text = Text.Insert(Cursor, text);
        Cursor += text.Length;
    }

    /// <summary>
    /// Extends the word to the candidates' common prefix. A single candidate is completed and followed by a space.
    /// </summary>
    /// <param name="start">The start of the word before the cursor.</param>
    /// <param name="candidates">The possible completions, quoted as they would be typed.</param>
    public void Complete(int start, IReadOnlyList<string> candidates)
    {
        if (candidates.Count == 0)
        {
            return;
        }

        var common = candidates[0].Length;
        foreach (var candidate in candidates)
        {
            common = Math.Min(common, candidate.AsSpan().CommonPrefixLength(candidates[0]));
        }

        var word = candidates.Count == 1 ? candidates[0] + " " : candidates[0][..common];
        var isMore = word.Length > Cursor - start || candidates.Count == 1;
        if (isMore && Text.Length - (Cursor - start) + word.Length <= CharactersMax)
        {
            // Do not duplicate a space that already follows the cursor.
            var rest = Text[Cursor..];
            var isSpaced = candidates.Count == 1 && rest.StartsWith(' ');
            Text = Text[..start] + word + (isSpaced ? rest[1..] : rest);
            Cursor = start + word.Length;
        }
    }

    private void Edit(ConsoleKeyInfo key, bool isControl, bool isAlt)
    {
        var isWord = isControl || isAlt;
        switch (key.Key)
        {
            case ConsoleKey.Backspace:
                Remove(isAlt ? WordBefore() : Before(), Cursor, isKept: isAlt);
                break;
            case ConsoleKey.Delete or ConsoleKey.D when key.Key is ConsoleKey.Delete || isControl:
                Remove(Cursor, After(), isKept: false);
                break;
            case ConsoleKey.LeftArrow or ConsoleKey.RightArrow:
                Cursor = key.Key is ConsoleKey.LeftArrow
                    ? isWord ? WordBefore() : Before()
                    : isWord ? WordAfter() : After();
                break;
            case ConsoleKey.Home:
                Cursor = 0;
                break;
            case ConsoleKey.End:
                Cursor = Text.Length;
                break;
            case ConsoleKey.UpArrow:
                Recall(_entry - 1);
                break;
            case ConsoleKey.DownArrow:
                Recall(_entry + 1);
                break;
            case var letter when isControl && !isAlt:
                EditByControl(letter);
                break;
            case ConsoleKey.B or ConsoleKey.F when isAlt && !isControl:
                Cursor = key.Key is ConsoleKey.B ? WordBefore() : WordAfter();
                break;
            default:
                // Accept Ctrl+Alt (AltGr), which some keyboards need for characters such as @ and {.
                if (isAlt == isControl && !char.IsControl(key.KeyChar))
                {
                    Insert(key.KeyChar.ToString());
                }

                break;
        }
    }

    private void EditByControl(ConsoleKey letter)
    {
        switch (letter)
        {
            case ConsoleKey.A:
                Cursor = 0;
                break;
            case ConsoleKey.E:
                Cursor = Text.Length;
                break;
            case ConsoleKey.B:
                Cursor = Before();
                break;
            case ConsoleKey.F:
                Cursor = After();
                break;
            case ConsoleKey.K:
                Remove(Cursor, Text.Length, isKept: true);
                break;
            case ConsoleKey.U:
                Remove(0, Cursor, isKept: true);
                break;
            case ConsoleKey.W:
                Remove(WordBefore(), Cursor, isKept: true);
                break;
            case ConsoleKey.Y:
                Insert(_cut);
                break;
            case ConsoleKey.P:
                Recall(_entry - 1);
                break;
            case ConsoleKey.N:
                Recall(_entry + 1);
                break;
            case ConsoleKey.R:
                _searchText = "";
                break;
            default:
                break; // Ignore other control keys, so that they do not end up in a value.
        }
    }

    private void Remove(int start, int end, bool isKept)
    {
        if (isKept && end > start)
        {
            _cut = Text[start..end];
        }

        Text = Text.Remove(start, end - start);
        Cursor = start;
        if (Text.Length == 0)
        {
            _tooLongEntry = -1; // The line is empty again, so reset IsTooLong.
        }
    }

    private void Recall(int entry)
    {
        if (entry < 0 || entry > history.Count)
        {
            return;
        }

        if (_entry == history.Count)
        {
            _draft = Text;
        }

        if (_tooLongEntry != history.Count)
        {
            // Moving away from a history entry discards the edits to it, so forget that they made it too long.
            _tooLongEntry = -1;
        }

        _entry = entry;
        Text = entry == history.Count ? _draft : history[entry];
        Cursor = Text.Length;
    }

    /// <summary>
    /// Handles a key during a Ctrl-R search. A character narrows the search, Ctrl-R finds an older match, Ctrl-G or
    /// Ctrl-C cancels, and most other keys accept the match.
    /// </summary>
    /// <returns>Whether the search consumed the key.</returns>
    private bool Search(ConsoleKeyInfo key, bool isControl)
    {
        var searchText = _searchText ?? "";
        if (isControl && key.Key is ConsoleKey.G or ConsoleKey.C)
        {
            Recall(history.Count);
            _searchText = null;
            return true;
        }

        if (isControl && key.Key is ConsoleKey.R)
        {
            Find(searchText, _entry - 1);
            return true;
        }

        if (key.Key is ConsoleKey.Backspace && searchText.Length > 0)
        {
            Find(searchText[..^1], history.Count - 1);
            return true;
        }

        if (!isControl && !char.IsControl(key.KeyChar))
        {
            Find(searchText + key.KeyChar, Math.Min(_entry, history.Count - 1));
            return true;
        }

        return false;
    }

    private void Find(string searchText, int newest)
    {
        _searchText = searchText;
        for (var entry = newest; entry >= 0 && searchText.Length > 0; entry--)
        {
            if (history[entry].Contains(searchText, StringComparison.OrdinalIgnoreCase))
            {
                Recall(entry);
                return;
            }
        }
    }

    /// <summary>
    /// The cursor position one grapheme to the right. An accented letter or an emoji is one grapheme.
    /// </summary>
    private int After() => Cursor + StringInfo.GetNextTextElementLength(Text.AsSpan(Cursor));

    private int Before()
    {
        // Graphemes are short, so scanning from a little before the cursor finds the previous boundary.
        const int ElementMax = 64;
        var at = Math.Max(0, Cursor - ElementMax);
        var before = at;
        while (at < Cursor)
        {
            before = at;
            at += StringInfo.GetNextTextElementLength(Text.AsSpan(at));
        }

        return before;
    }

    private int WordBefore()
    {
        var at = Cursor;
        while (at > 0 && char.IsWhiteSpace(Text[at - 1]))
        {
            at--;
        }

        while (at > 0 && !char.IsWhiteSpace(Text[at - 1]))
        {
            at--;
        }

        return at;
    }

    private int WordAfter()
    {
        var at = Cursor;
        while (at < Text.Length && char.IsWhiteSpace(Text[at]))
        {
            at++;
        }

        while (at < Text.Length && !char.IsWhiteSpace(Text[at]))
        {
            at++;
        }

        return at;
    }
}
