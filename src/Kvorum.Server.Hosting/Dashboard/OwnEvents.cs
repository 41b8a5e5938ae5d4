using System.Buffers;
using Kvorum.Node;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>Reads this node's recording for one client, as one server-sent event per line.</summary>
/// <param name="after">Only events with a higher sequence number are read.</param>
internal sealed class OwnEvents(Recording recording, long after)
{
    private readonly ArrayBufferWriter<byte> _lines = new();
    private long _after = after;

    /// <summary>
    /// Returns the events since the last call, if any, reading at most <see cref="Recording.ReadBytesMax"/> bytes.
    /// </summary>
    public byte[] Take()
    {
        _lines.ResetWrittenCount();
        _after = recording.Read(_after, _lines, Recording.ReadBytesMax);
        return _lines.WrittenCount == 0 ? [] : EventText.Of(_lines.WrittenSpan);
    }
}
