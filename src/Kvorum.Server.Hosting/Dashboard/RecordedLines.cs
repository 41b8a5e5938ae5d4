using System.Buffers;
using System.Buffers.Text;
using System.Runtime.CompilerServices;
using Kvorum.Node;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>Iterates over the lines of one recording, with their timestamps. Not thread-safe.</summary>
/// <param name="blocks">Blocks of complete lines.</param>
internal sealed class RecordedLines(IAsyncEnumerable<ReadOnlyMemory<byte>> blocks) : IAsyncDisposable
{
    private readonly IAsyncEnumerator<ReadOnlyMemory<byte>> _blocks = blocks.GetAsyncEnumerator();
    private ReadOnlyMemory<byte> _block;

    /// <summary>The current line, including its line feed; empty before the first.</summary>
    public ReadOnlyMemory<byte> Line { get; private set; }

    /// <summary>The current line's timestamp, or the previous line's if it has none.</summary>
    public double Time { get; private set; } = double.MinValue;

    /// <summary>Reads the events that this node has recorded so far, as blocks of complete lines.</summary>
#pragma warning disable CS1998 // Async only to match the overload that reads from another node.
    public static async IAsyncEnumerable<ReadOnlyMemory<byte>> OfAsync(Recording recording)
#pragma warning restore CS1998
    {
        var lines = new ArrayBufferWriter<byte>();
        var end = recording.Newest;
        for (var last = 0L; last < end;)
        {
            lines.ResetWrittenCount();
            var read = recording.Read(last, lines, Recording.ReadBytesMax);
            if (read == last)
            {
                yield break;
            }

            last = read;
            yield return lines.WrittenMemory;
        }
    }

    /// <summary>Reads a recording sent by another node. It ends without an error if that node stops sending.</summary>
    public static async IAsyncEnumerable<ReadOnlyMemory<byte>> OfAsync(
        Stream stream, [EnumeratorCancellation] CancellationToken cancel)
    {
        var buffer = new byte[Recording.ReadBytesMax];
        var length = 0;
        while (length < buffer.Length
            && await TryReadAsync(stream, buffer.AsMemory(length), cancel).ConfigureAwait(false) is > 0 and var read)
        {
            length += read;
            var end = buffer.AsSpan(0, length).LastIndexOf((byte)'\n') + 1;
            if (end > 0)
            {
                yield return buffer.AsMemory(0, end);
                buffer.AsSpan(end, length - end).CopyTo(buffer);
                length -= end;
            }
        }
    }

    /// <returns>False at the end.</returns>
    public async ValueTask<bool> MoveNextAsync()
    {
        if (_block.IsEmpty)
        {
            if (!await _blocks.MoveNextAsync().ConfigureAwait(false))
            {
                return false;
            }

            _block = _blocks.Current;
        }

        var length = _block.Span.IndexOf((byte)'\n') + 1;
        Line = _block[..length];
        _block = _block[length..];
        Time = TimeOf(Line.Span) ?? Time;
        return true;
    }

    public ValueTask DisposeAsync() => _blocks.DisposeAsync();

    private static double? TimeOf(ReadOnlySpan<byte> line)
    {
        var start = "{\"t\":"u8;
        return line.StartsWith(start) && Utf8Parser.TryParse(line[start.Length..], out double time, out _)
            ? time
            : null;
    }

    private static async Task<int> TryReadAsync(Stream stream, Memory<byte> to, CancellationToken cancel)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        timeout.CancelAfter(DashboardLimits.SilenceMax);
        try
        {
            return await stream.ReadAsync(to, timeout.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or IOException or HttpRequestException)
        {
            return 0;
        }
    }
}
