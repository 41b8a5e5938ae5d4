using Kvorum.Commands.Shell;

namespace Kvorum.Commands.Tests.Shell;

/// <summary>Keys in, text and cursor out.</summary>
public sealed class LineEditorTests
{
    private static readonly string[] Earlier = ["get a", "insert a 1", "get b"];

    [Fact]
    public void Letters_go_in_where_the_cursor_stands()
    {
        var editor = Typed("hllo");
        Press(editor, ConsoleKey.Home);
        Press(editor, ConsoleKey.RightArrow);
        Type(editor, "e");
        Assert.Equal(("hello", 2), (editor.Text, editor.Cursor));
        Press(editor, ConsoleKey.End);
        Press(editor, ConsoleKey.Backspace);
        Press(editor, ConsoleKey.LeftArrow);
        Press(editor, ConsoleKey.Delete);
        Assert.Equal(("hel", 3), (editor.Text, editor.Cursor));
    }

    [Fact]
    public void A_letter_with_its_accent_and_an_emoji_are_one_step_each()
    {
        var editor = Typed("e\u0301😀");
        Press(editor, ConsoleKey.LeftArrow);
        Assert.Equal(2, editor.Cursor);
        Press(editor, ConsoleKey.Backspace);
        Assert.Equal("😀", editor.Text);
        Press(editor, ConsoleKey.Delete);
        Assert.Equal("", editor.Text);
    }

    [Fact]
    public void Control_keys_cut_and_bring_back()
    {
        var editor = Typed("insert key value");
        Press(editor, ConsoleKey.W, ConsoleModifiers.Control);
        Assert.Equal("insert key ", editor.Text);
        Press(editor, ConsoleKey.Y, ConsoleModifiers.Control);
        Press(editor, ConsoleKey.A, ConsoleModifiers.Control);
        Press(editor, ConsoleKey.RightArrow, ConsoleModifiers.Control);
        Press(editor, ConsoleKey.K, ConsoleModifiers.Control);
        Assert.Equal(("insert", 6), (editor.Text, editor.Cursor));
        Press(editor, ConsoleKey.U, ConsoleModifiers.Control);
        Assert.Equal("", editor.Text);
        Press(editor, ConsoleKey.Y, ConsoleModifiers.Control);
        Press(editor, ConsoleKey.E, ConsoleModifiers.Control);
        Assert.Equal(("insert", 6), (editor.Text, editor.Cursor));
    }

    [Fact]
    public void Up_and_down_walk_through_earlier_lines_and_back_to_what_was_typed()
    {
        var editor = Typed("half");
        Press(editor, ConsoleKey.UpArrow);
        Press(editor, ConsoleKey.UpArrow);
        Assert.Equal("insert a 1", editor.Text);
        Press(editor, ConsoleKey.UpArrow);
        Press(editor, ConsoleKey.UpArrow);
        Assert.Equal("get a", editor.Text); // There is nothing older.
        Press(editor, ConsoleKey.DownArrow);
        Press(editor, ConsoleKey.DownArrow);
        Press(editor, ConsoleKey.DownArrow);
        Assert.Equal(("half", 4), (editor.Text, editor.Cursor));
    }

    [Fact]
    public void Ctrl_R_finds_the_newest_earlier_line_and_then_older_ones()
    {
        var editor = Typed("");
        Press(editor, ConsoleKey.R, ConsoleModifiers.Control);
        Type(editor, "get");
        Assert.Equal(("get b", "get"), (editor.Text, editor.SearchText));
        Press(editor, ConsoleKey.R, ConsoleModifiers.Control);
        Assert.Equal("get a", editor.Text);
        Press(editor, ConsoleKey.End);
        Assert.Equal(("get a", null), (editor.Text, editor.SearchText));
        Assert.Equal(LineAction.Entered, Press(editor, ConsoleKey.Enter));
    }

    [Fact]
    public void Giving_up_a_search_brings_back_what_was_typed()
    {
        var editor = Typed("half");
        Press(editor, ConsoleKey.R, ConsoleModifiers.Control);
        Type(editor, "get");
        Assert.Equal(LineAction.Edited, Press(editor, ConsoleKey.C, ConsoleModifiers.Control));
        Assert.Equal(("half", null), (editor.Text, editor.SearchText));
    }

    [Fact]
    public void Ctrl_D_ends_an_empty_line_only_and_Ctrl_C_gives_up_any()
    {
        var editor = Typed("x");
        Press(editor, ConsoleKey.Home);
        Assert.Equal(LineAction.Edited, Press(editor, ConsoleKey.D, ConsoleModifiers.Control));
        Assert.Equal("", editor.Text);
        Assert.Equal(LineAction.Ended, Press(editor, ConsoleKey.D, ConsoleModifiers.Control));
        Assert.Equal(LineAction.Cancelled, Press(Typed("x"), ConsoleKey.C, ConsoleModifiers.Control));
        Assert.Equal(LineAction.ScreenCleared, Press(editor, ConsoleKey.L, ConsoleModifiers.Control));
    }

    [Fact]
    public void Keys_that_mean_nothing_leave_nothing_in_the_text()
    {
        var editor = Typed("a");
        Press(editor, ConsoleKey.Escape);
        Press(editor, ConsoleKey.F5);
        Press(editor, ConsoleKey.O, ConsoleModifiers.Control);
        editor.Press(new ConsoleKeyInfo('x', ConsoleKey.X, shift: false, alt: true, control: false));
        Assert.Equal("a", editor.Text);
        editor.Press(new ConsoleKeyInfo('{', ConsoleKey.D7, shift: false, alt: true, control: true)); // AltGr.
        Assert.Equal("a{", editor.Text);
    }

    [Fact]
    public void Tab_puts_in_what_all_candidates_have_in_common_and_asks_for_the_list_next()
    {
        var editor = Typed("get us");
        Assert.Equal(LineAction.CompletionAsked, Press(editor, ConsoleKey.Tab));
        Assert.False(editor.IsListAsked);
        editor.Complete(4, ["user/1", "user/22"]);
        Assert.Equal(("get user/", 9), (editor.Text, editor.Cursor));
        Press(editor, ConsoleKey.Tab);
        Assert.True(editor.IsListAsked);
        Type(editor, "2");
        Press(editor, ConsoleKey.Tab);
        Assert.False(editor.IsListAsked);
        editor.Complete(4, ["user/22"]);
        Assert.Equal("get user/22 ", editor.Text);
        editor.Complete(4, []);
        Assert.Equal("get user/22 ", editor.Text);
    }

    [Fact]
    public void A_completed_word_in_the_middle_keeps_the_rest_and_one_space()
    {
        var editor = Typed("ge a");
        Press(editor, ConsoleKey.Home);
        Press(editor, ConsoleKey.RightArrow, ConsoleModifiers.Control);
        editor.Complete(0, ["get"]);
        Assert.Equal(("get a", 4), (editor.Text, editor.Cursor));
    }

    [Fact]
    public void A_line_that_is_too_long_says_so_until_it_is_emptied()
    {
        var editor = Typed("");
        for (var i = 0; i <= LineEditor.CharactersMax; i++)
        {
            Type(editor, "x");
        }

        Assert.Equal(LineEditor.CharactersMax, editor.Text.Length);
        Assert.True(editor.IsTooLong);
        Press(editor, ConsoleKey.UpArrow);
        Assert.False(editor.IsTooLong);
        Press(editor, ConsoleKey.DownArrow);
        Assert.True(editor.IsTooLong);
        Press(editor, ConsoleKey.U, ConsoleModifiers.Control);
        Assert.False(editor.IsTooLong);
    }

    private static LineEditor Typed(string text)
    {
        var editor = new LineEditor(Earlier);
        Type(editor, text);
        return editor;
    }

    /// <summary>As the runtime tells letters: one UTF-16 unit after the other.</summary>
    private static void Type(LineEditor editor, string text)
    {
        foreach (var letter in text)
        {
            var key = new ConsoleKeyInfo(letter, ConsoleKey.None, shift: false, alt: false, control: false);
            Assert.Equal(LineAction.Edited, editor.Press(key));
        }
    }

    private static LineAction Press(LineEditor editor, ConsoleKey key, ConsoleModifiers modifiers = 0)
    {
        var isControl = modifiers is ConsoleModifiers.Control;
        var letter = isControl && key is >= ConsoleKey.A and <= ConsoleKey.Z ? (char)(key - ConsoleKey.A + 1)
            : key switch { ConsoleKey.Enter => '\r', ConsoleKey.Tab => '\t', ConsoleKey.Escape => '\u001b', _ => '\0' };
        return editor.Press(new ConsoleKeyInfo(letter, key, shift: false, alt: false, isControl));
    }
}
