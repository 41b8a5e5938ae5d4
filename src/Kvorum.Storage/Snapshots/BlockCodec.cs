using ZstdSharp;

namespace Kvorum.Storage;

/// <summary>Compresses independent blocks with Zstandard (RFC 8878). Not thread-safe.</summary>
public sealed class BlockCodec : IDisposable
{
    private const int Level = 1;

    /// <summary>
    /// After a block turns out to be incompressible, the following data is stored without trying to compress it. The
    /// amount of such data is this many times the block's size.
    /// </summary>
    private const int SkipFactor = 15;

    private Compressor? _compressor;
    private Decompressor? _decompressor;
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
            _compressor ??= new Compressor(Level);
            if (_compressor.TryWrap(block, output[..block.Length], out var written) && written <= block.Length / 4 * 3)
            {
                return written;
            }

            _skippedBytes = (long)SkipFactor * block.Length;
        }

        block.CopyTo(output);
        return block.Length;
    }

    /// <summary>Reverses <see cref="Encode"/>. Its memory use does not depend on the input.</summary>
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
            return (_decompressor ??= new Decompressor()).TryUnwrap(stored, block, out var written)
                && written == block.Length;
        }
        catch (ZstdException)
        {
            return false;
        }
    }

    public void Dispose()
    {
        _compressor?.Dispose();
        _decompressor?.Dispose();
    }
}
