using Kvorum.Commands.Shell;

namespace Kvorum.Commands.Tests.Shell;

/// <summary>What is drawn, as a terminal shows it.</summary>
public sealed class LineViewTests
{
    private const string Prompt = ">> ";
    private const int Height = 6;

    [Theory]
    [InlineData("", 0, ">>", 0, 3)]
    [InlineData("get a", 5, ">> get a", 0, 8)]
    [InlineData("get a", 0, ">> get a", 0, 3)]
    [InlineData("1234567", 7, ">> 1234567\n", 1, 0)] // Fills the row: the cursor stands on the next one.
    [InlineData("1234567", 6, ">> 1234567", 0, 9)]
    [InlineData("1234567890", 8, ">> 1234567\n890", 1, 1)]
    [InlineData("123456漢字", 8, ">> 123456\n漢字", 1, 4)] // A wide character does not fit into the last cell.
    [InlineData("123456漢字", 6, ">> 123456\n漢字", 1, 0)]
    [InlineData("a\u001bb\tc", 5, ">> a?b c", 0, 8)]
    public void A_line_is_broken_into_rows_and_the_cursor_stands_at_its_place(
        string text, int cursor, string expected, int row, int column)
    {
        var screen = NewScreen();
        screen.Write(new LineView().Draw(Prompt, text, cursor, screen.Columns, Height));
        Assert.Equal(expected, screen.Text);
        Assert.Equal((row, column), screen.Cursor);
    }

    [Fact]
    public void Whatever_is_typed_the_screen_shows_the_line_once()
    {
        var screen = NewScreen();
        screen.Write("before\r\n");
        var view = new LineView();
        const string Typed = "insert 漢字 é😀 \"1234567890\" end";
        for (var length = 0; length <= Typed.Length; length++)
        {
            screen.Write(view.Draw(Prompt, Typed[..length], length, screen.Columns, Height));
        }

        for (var cursor = Typed.Length; cursor >= 0; cursor--)
        {
            screen.Write(view.Draw(Prompt, Typed, cursor, screen.Columns, Height));
        }

        screen.Write(view.Draw(Prompt, Typed, Typed.Length, screen.Columns, Height));
        screen.Write(view.Leave() + "after");
        Assert.Equal("before\n>> insert\n漢字 é😀 \"\n1234567890\n\" end\nafter", screen.Text);
    }

    [Fact]
    public void Of_a_line_larger_than_the_screen_the_part_with_the_cursor_is_shown()
    {
        var screen = NewScreen();
        var view = new LineView();
        var text = string.Concat(Enumerable.Range(0, 10).Select(row => new string((char)('a' + row), 10)));
        foreach (var cursor in new[] { text.Length, 0, text.Length, 55 })
        {
            screen.Write(view.Draw("", text, cursor, screen.Columns, Height));
        }

        var rows = screen.Text.Split('\n');
        Assert.Equal(Height, rows.Length);
        Assert.Equal("ffffffffff", rows[^1]);
        Assert.Equal((Height - 1, 5), screen.Cursor);
    }

    [Fact]
    public void A_full_last_row_leaves_no_empty_one_behind()
    {
        var screen = NewScreen();
        var view = new LineView();
        screen.Write(view.Draw(Prompt, "1234567", 7, screen.Columns, Height) + view.Leave() + "after");
        Assert.Equal(">> 1234567\nafter", screen.Text);
    }

    private static Screen NewScreen() => new(columns: 10, Height, ShownText.CellsOf);
}
