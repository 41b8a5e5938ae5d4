using System.Buffers;
using System.IO.Compression;

namespace Kvorum.Storage;

/// <summary>Compresses independent blocks with Zstandard (RFC 8878). Not thread-safe.</summary>
public sealed class BlockCodec : IDisposable
{
    private const int Level = 1;

    /// <summary>The largest window that the decoder allocates: 1 MiB, twice that of the encoder.</summary>
    private const int WindowLog2Max = 20;

    /// <summary>
    /// After a block turns out to be incompressible, the following data is stored without trying to compress it. The
    /// amount of such data is this many times the block's size.
    /// </summary>
    private const int SkipFactor = 15;

    private ZstandardEncoder? _encoder;
    private ZstandardDecoder? _decoder;
    private long _skippedBytes;

    /// <summary>Writes the block compressed if that saves at least a quarter, and otherwise uncompressed.</summary>
    /// <param name="output">At least as long as the block, and not overlapping it.</param>
    /// <returns>The bytes written, which are fewer than the block's only if it was compressed.</returns>
    public int Encode(ReadOnlySpan<byte> block, Span<byte> output)
    {
        if (_skippedBytes > 0)
        {
            _skippedBytes -= block.Length;
        }
        else
        {
            _encoder ??= new ZstandardEncoder(Level);
            _encoder.Reset();
            var status = _encoder.Compress(block, output[..block.Length], out _, out var written, isFinalBlock: true);
            if (status is OperationStatus.Done && written <= block.Length / 4 * 3)
            {
                return written;
            }

            _skippedBytes = (long)SkipFactor * block.Length;
        }

        block.CopyTo(output);
        return block.Length;
    }

    /// <summary>Reverses <see cref="Encode"/>. No input makes it use more memory than the largest window.</summary>
    /// <returns>
    /// False unless <paramref name="stored"/> decodes to exactly the length of <paramref name="block"/>.
    /// </returns>
    public bool TryDecode(ReadOnlySpan<byte> stored, Span<byte> block)
    {
        if (stored.Length >= block.Length)
        {
            return stored.TryCopyTo(block);
        }

        try
        {
            _decoder ??= new ZstandardDecoder(WindowLog2Max);
            _decoder.Reset();
            return _decoder.Decompress(stored, block, out var consumed, out var written) is OperationStatus.Done
                && consumed == stored.Length && written == block.Length;
        }
        catch (IOException)
        {
            return false; // The frame needs a larger window.
        }
    }

    public void Dispose()
    {
        _encoder?.Dispose();
        _decoder?.Dispose();
    }
}
