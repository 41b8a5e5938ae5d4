using System.Runtime.Versioning;

namespace Kvorum.Node.Tests;

public sealed class DirectoryNoteTests
{
    /// <summary>A restored node saves a note beside its data directory, which may be in /var/lib.</summary>
    [Fact]
    [UnsupportedOSPlatform("windows")]
    public void A_note_leaves_the_mode_of_an_existing_directory_and_makes_a_new_one_private()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows has no modes.");
        using var folder = new TemporaryDirectory();
        const UnixFileMode Open = (UnixFileMode)0b111_101_101;
        File.SetUnixFileMode(folder.Path, Open);

        DirectoryNote.SaveInExisting(folder.Path, "note", [1]);
        DirectoryNote.Save(folder.At("new"), "note", [1]);

        Assert.Equal(Open, File.GetUnixFileMode(folder.Path));
        Assert.Equal((UnixFileMode)0b111_000_000, File.GetUnixFileMode(folder.At("new")));
    }
}
