using System.Buffers;
using System.Text;
using Kvorum.Commands;
using Kvorum.Commands.Archive;
using Kvorum.Node;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;

namespace Kvorum.Fuzz;

/// <summary>A file of an archive. An input that does not begin like one is read behind valid checksums.</summary>
internal sealed class ArchiveFileTarget : FuzzTarget
{
    private static readonly LogMark Mark = new(2, 1, 3, 4, 5, 6, 0);

    /// <summary>The first input fills the pool of blocks.</summary>
    public override int MemoryMin => 4 << 20;

    public override IEnumerable<byte[]> Seeds()
    {
        var mark = new byte[ArchiveFormat.MarkBytes];
        ArchiveFormat.Encode(Mark, mark);
        byte[] content = [.. mark, 3, 0, 0, 0, 1, 2, 3, 200, 0, 0, 0, .. new byte[200]];
        return [content, Wrap(content), Wrap([])];
    }

    public override string Read(byte[] input)
    {
        using var reader =
            new ArchiveReader(new MemoryStream(input is [(byte)'K', ..] ? input : Wrap(input)), "f", null);
        try
        {
            var (entries, index) = (0, reader.Begin().End.Index);
            for (index += reader.IsAtEnd ? 0 : reader.ReadMark().Index; !reader.IsAtEnd; entries++)
            {
                reader.ReadEntry();
            }

            return entries == 0 ? "no entries" : index == 2 * Mark.Index ? "read" : "another mark";
        }
        catch (ArchiveException refusal)
        {
            return refusal.Message;
        }
    }

    private static byte[] Wrap(byte[] content)
    {
        var output = new ArrayBufferWriter<byte>();
        using var writer = new ArchiveWriter(bytes => output.Write(bytes), "f", null, new([7], Mark));
        writer.Write(content);
        writer.Complete();
        return output.WrittenSpan.ToArray();
    }
}

/// <summary>The text of --at, and the names of an archive's files. What is accepted reads back the same.</summary>
internal sealed class MomentTarget : FuzzTarget
{
    private static readonly string[] Texts =
    [
        "r1,234", "10m ago", "now - 1h30m", "yesterday 2:30 pm", "2030-01-02T14:30:05.123+01:00",
        "9998-12-31 23:59 UTC-12", "@1893594605.25", "Wed Jan 2 14:30:05 UTC 2030", "20300102T143005Z",
        "00000000000000000002-00000000000000000004-20301228T181742245Z-r2.log",
    ];

    public override IEnumerable<byte[]> Seeds() => Texts.Select(Encoding.UTF8.GetBytes);

    public override string Read(byte[] input)
    {
        var text = Encoding.UTF8.GetString(input);
        if (ArchiveFile.Parse("f", text, 0) is { } file)
        {
            return $"a file of kind {file.Kind}";
        }

        PointInTime moment;
        try
        {
            moment = PointInTime.Parse("--at", text, TimeProvider.System);
        }
        catch (UsageException refusal)
        {
            return refusal.Message;
        }

        return moment == new PointInTime() ? "latest"
            : PointInTime.Parse("--at", $"{moment}", TimeProvider.System) != moment
                ? throw new InvalidOperationException($"{moment} reads back as another moment.")
            : moment.Revision is null ? "a time" : "a revision";
    }
}
