using System.Globalization;

namespace Kvorum.Commands.Shell;

/// <summary>What a key did to the line.</summary>
internal enum LineAction
{
    /// <summary>The text, the cursor or nothing has changed.</summary>
    Edited = 0,

    /// <summary>Enter: the line is to be run.</summary>
    Entered = 1,

    /// <summary>Ctrl-C: the line is given up.</summary>
    GivenUp = 2,

    /// <summary>Ctrl-D on an empty line: no more lines come.</summary>
    Ended = 3,

    /// <summary>Ctrl-L: the screen is to be cleared.</summary>
    ScreenCleared = 4,

    /// <summary>Tab: somebody must say what could stand here, to <see cref="LineEditor.Complete"/>.</summary>
    CompletionAsked = 5,
}

/// <summary>
/// One line while it is typed: keys go in, text and cursor come out. Knows neither terminal nor clock.
/// </summary>
/// <param name="history">Earlier lines, the oldest first.</param>
internal sealed class LineEditor(IReadOnlyList<string> history)
{
    /// <summary>A longer line is refused as a whole: a part of a value must not be written.</summary>
    public const int CharactersMax = 20_000;

    private int _entry = history.Count; // Behind the last: the line being typed.
    private int _tooLongEntry = -1;
    private string _draft = "";
    private string _cut = "";
    private string? _sought;
    private bool _wasTab;

    public string Text { get; private set; } = "";

    /// <summary>The character it stands before, from 0 to the text's length.</summary>
    public int Cursor { get; private set; }

    /// <summary>More was typed or pasted than the line takes: what is there is not all of it.</summary>
    public bool IsTooLong => _tooLongEntry == _entry;

    /// <summary>What is looked for in the history; null when nothing is.</summary>
    public string? Sought => _sought;

    public LineAction Press(ConsoleKeyInfo key)
    {
        var isControl = (key.Modifiers & ConsoleModifiers.Control) != 0;
        var isAlt = (key.Modifiers & ConsoleModifiers.Alt) != 0;
        var wasTab = _wasTab;
        _wasTab = false;
        if (_sought is not null && Search(key, isControl))
        {
            return LineAction.Edited;
        }

        _sought = null;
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
                return LineAction.GivenUp;
            case ConsoleKey.D when isControl && !isAlt && Text.Length == 0:
                return LineAction.Ended;
            case ConsoleKey.L when isControl && !isAlt:
                return LineAction.ScreenCleared;
            default:
                Edit(key, isControl, isAlt);
                return LineAction.Edited;
        }
    }

    /// <summary>Tab was pressed again right after a Tab: show what there is to choose from.</summary>
    public bool IsListAsked { get; private set; }

    /// <summary>Puts a text in where the cursor stands, as if it had been typed.</summary>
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

    /// <summary>Puts in what all candidates have in common; the only one is a finished word.</summary>
    /// <param name="start">Where the word begins that stands before the cursor.</param>
    /// <param name="candidates">What could stand there, as it would be typed.</param>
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
            // A space that stands behind the cursor already is not doubled.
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
                // Both together is how some keyboards type characters such as @ and {.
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
                _sought = "";
                break;
            default:
                break; // Unknown ones must not end up in a value.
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
            _tooLongEntry = -1; // Whoever empties the line begins a new one.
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
            _tooLongEntry = -1; // What was changed in an earlier line is gone with leaving it.
        }

        _entry = entry;
        Text = entry == history.Count ? _draft : history[entry];
        Cursor = Text.Length;
    }

    /// <summary>
    /// Ctrl-R: each letter narrows, Ctrl-R again goes further back, any other key takes what was found.
    /// </summary>
    /// <returns>Whether the search goes on.</returns>
    private bool Search(ConsoleKeyInfo key, bool isControl)
    {
        var sought = _sought ?? "";
        if (isControl && key.Key is ConsoleKey.G or ConsoleKey.C)
        {
            Recall(history.Count);
            _sought = null;
            return true;
        }

        if (isControl && key.Key is ConsoleKey.R)
        {
            Find(sought, _entry - 1);
            return true;
        }

        if (key.Key is ConsoleKey.Backspace && sought.Length > 0)
        {
            Find(sought[..^1], history.Count - 1);
            return true;
        }

        if (!isControl && !char.IsControl(key.KeyChar))
        {
            Find(sought + key.KeyChar, Math.Min(_entry, history.Count - 1));
            return true;
        }

        return false;
    }

    private void Find(string sought, int newest)
    {
        _sought = sought;
        for (var entry = newest; entry >= 0 && sought.Length > 0; entry--)
        {
            if (history[entry].Contains(sought, StringComparison.OrdinalIgnoreCase))
            {
                Recall(entry);
                return;
            }
        }
    }

    /// <summary>A letter with its accents, or an emoji, is one step.</summary>
    private int After() => Cursor + StringInfo.GetNextTextElementLength(Text.AsSpan(Cursor));

    private int Before()
    {
        // An element is short: beginning a little earlier finds its border without reading a long line from the start.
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
