using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Hosting.Doctor;
using Kvorum.Server.Settings;

namespace Kvorum.Commands.Tests.Doctor;

public sealed class NotesTests
{
    private const long GiB = 1 << 30;

    private static readonly ServerOptions Defaults = ServerOptions.Defaults;

    [Fact]
    public void History_that_dwarfs_the_live_data_gets_a_note_unless_a_setting_bounds_it()
    {
        var node = Bloated(1);
        var asEtcd = Defaults.WithNode(node => node with { KeepsAllHistory = true }) with { EngineBytesMax = 8 * GiB };

        Assert.Contains("--history-bytes", Assert.Single(Own(node, Defaults)).ToDo, StringComparison.Ordinal);
        Assert.Single(Own(node, Defaults with { EngineBytesMax = long.MaxValue }));
        Assert.Single(Own(node with { TrimsHistory = false }, asEtcd));
        Assert.Empty(Own(node with { HistoryBytes = GiB }, Defaults));
        Assert.Empty(Own(node with { LiveBytes = GiB / 4 }, Defaults));
        Assert.Empty(Own(node, Defaults.WithNode(node => node with { HistoryBytesMax = 4 * GiB })));
        Assert.Empty(Own(node, Defaults.WithNode(node => node with { HistoryAge = TimeSpan.FromHours(1) })));
        Assert.Empty(Own(node, Defaults.WithNode(node => node with { HistoryRevisions = 1_000 })));
        Assert.Empty(Own(node, Defaults with { EngineBytesMax = 8 * GiB }));
    }

    [Fact]
    public void A_note_is_listed_once_and_is_no_finding()
    {
        NodeReport[] nodes = [Noted(1), Noted(2), Noted(3)];

        Assert.Equal(["n1", "n2", "n3"], Assert.Single(Notes.Of(nodes)).Nodes);
        Assert.Empty(Diagnosis.Of(Ward.Checkup(nodes)));
        Assert.Equal("ok", nodes[0].Health);
    }

    [Fact]
    public void Different_limits_get_a_note_that_names_the_smallest()
    {
        var note = Assert.Single(Notes.Of([Noted(1), Limited(2, 8 * GiB), Limited(3, 4 * GiB)]));

        Assert.Equal(("history-limits-differ", "n3"), (note.Code, Assert.Single(note.Nodes)));
        Assert.Contains("n1 has none", note.What, StringComparison.Ordinal);
        Assert.Empty(Notes.Of([Limited(1, GiB), Limited(2, GiB)]));
        Assert.Empty(Notes.Of([]));

        static NodeReport Limited(int number, long bytes) => Ward.Node(number) with { HistoryBytesMax = bytes };
    }

    [Fact]
    public void Data_that_a_restore_has_set_aside_is_named()
    {
        var note = Assert.Single(Notes.OfOneNode(Ward.Node(1), Defaults, ["replaced-1Z", "replaced-2Z"]));

        Assert.Contains("'replaced-1Z' and 1 more", note.What, StringComparison.Ordinal);
    }

    private static NodeReport Bloated(int number) =>
        Ward.Node(number) with { LiveBytes = 1 << 20, HistoryBytes = 2 * GiB, TrimsHistory = true };

    private static NodeReport Noted(int number) =>
        Bloated(number) with { SelfCheck = SelfReport.Empty with { Notes = Own(Bloated(number), Defaults) } };

    private static Note[] Own(NodeReport node, ServerOptions options) =>
        [.. Notes.OfOneNode(node, options, replaced: [])];
}
