using System.Buffers;
using System.Buffers.Binary;
using System.Security.Cryptography;
using Kvorum.Node;
using Kvorum.Storage;
using static Kvorum.Server.Backup.Archive.ArchiveFormat;

namespace Kvorum.Server.Backup.Archive;

/// <summary>Reads one file of an archive. No byte is returned before its block has been verified.</summary>
/// <remarks>Every method throws <see cref="ArchiveException"/> if the file is corrupt or was altered.</remarks>
internal sealed class ArchiveReader(Stream source, string name, ArchiveKey? key) : IDisposable
{
    private readonly BlockCodec _codec = new();
    private readonly byte[] _block = ArrayPool<byte>.Shared.Rent(BlockBytesMax);
    private readonly byte[] _frame = ArrayPool<byte>.Shared.Rent(FrameBytesMax);
    private AesGcm? _cipher;
    private ReadOnlyMemory<byte> _unread;
    private uint _checksum;
    private ulong _blocks;
    private bool _hasEnded;

    /// <summary>The number of bytes read from the file so far, counted before decryption and decompression.</summary>
    public long Position { get; private set; }

    public bool IsAtEnd => _unread.IsEmpty && !ReadBlock();

    /// <summary>Reads the header and the preamble; call it first.</summary>
    public ArchivePreamble Begin()
    {
        Span<byte> header = stackalloc byte[HeaderBytes];
        ReadStored(header[..Magic.Length]);
        Require(header.StartsWith(Magic), "is foreign: it is not a file of a Kvorum archive");
        ReadStored(header[Magic.Length..]);
        _checksum = Crc32C.Of(header[..ChecksumOffset]);
        Require(
            _checksum == BinaryPrimitives.ReadUInt32LittleEndian(header[ChecksumOffset..]), "is damaged in its header");
        var version = BinaryPrimitives.ReadUInt32LittleEndian(header[VersionOffset..]);
        Require(version == ArchiveFormat.Version, $"has format version {version}, which needs a newer release");
        Require(
            BinaryPrimitives.ReadUInt64LittleEndian(header[NameOffset..]) == HashOf(name),
            "is foreign: it was written under another name or for another timeline");
        var id = BinaryPrimitives.ReadUInt64LittleEndian(header[KeyIdOffset..]);
        if (id != (key?.Id ?? 0))
        {
            var cause = key is null ? "is encrypted: pass its key with --archive-key-file"
                : id == 0 ? "is not encrypted, but a key was given: omit --archive-key-file if you trust the file"
                : "was encrypted with another key than that of --archive-key-file";
            throw new ArchiveException($"{name} {cause}.") { IsAboutKey = true };
        }

        _cipher = key?.CipherFor(header);
        ReadExactly(header[..1]);
        var incarnations = new ulong[header[0]];
        for (var i = 0; i < incarnations.Length; i++)
        {
            ReadExactly(header[..sizeof(ulong)]);
            incarnations[i] = BinaryPrimitives.ReadUInt64LittleEndian(header);
        }

        return new ArchivePreamble(incarnations, ReadMark());
    }

    /// <returns>The number of bytes read; 0 at the end of the file.</returns>
    public int Read(Span<byte> buffer)
    {
        var count = IsAtEnd ? 0 : Math.Min(buffer.Length, _unread.Length);
        _unread.Span[..count].CopyTo(buffer);
        _unread = _unread[count..];
        return count;
    }

    /// <summary>Drops what is left of the current block.</summary>
    public void Skip() => _unread = default;

    public LogMark ReadMark()
    {
        Span<byte> bytes = stackalloc byte[MarkBytes];
        ReadExactly(bytes);
        return DecodeMark(bytes);
    }

    /// <summary>Reads an entry into a new array, because the state machine may keep references into it.</summary>
    public byte[] ReadEntry()
    {
        Span<byte> bytes = stackalloc byte[sizeof(int)];
        ReadExactly(bytes);
        var length = BinaryPrimitives.ReadInt32LittleEndian(bytes);
        Require(length is > 0 and <= EntryBytesMax, "is damaged: an entry has an impossible length");
        var entry = new byte[Math.Min(length, BlockBytesMax)];
        for (var read = 0; read < length; read = entry.Length)
        {
            Array.Resize(ref entry, read == 0 ? entry.Length : (int)Math.Min(length, 8L * read));
            ReadExactly(entry.AsSpan(read));
        }

        return entry;
    }

    public void Dispose()
    {
        source.Dispose();
        _cipher?.Dispose();
        _codec.Dispose();
        ArrayPool<byte>.Shared.Return(_block);
        ArrayPool<byte>.Shared.Return(_frame);
    }

    private void ReadExactly(Span<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            var count = Read(buffer);
            Require(count > 0, "is damaged: its content ends early");
            buffer = buffer[count..];
        }
    }

    private bool ReadBlock()
    {
        if (_hasEnded)
        {
            return false;
        }

        var frame = _frame.AsSpan();
        var damaged = $"is damaged in the block at byte {Position}";
        ReadStored(frame[..BlockHeaderBytes]);
        var stored = BinaryPrimitives.ReadInt32LittleEndian(frame);
        var length = BinaryPrimitives.ReadInt32LittleEndian(frame[sizeof(int)..]);
        Require(stored >= 0 && stored <= length && length <= BlockBytesMax && (stored > 0 || length == 0), damaged);
        var end = BlockHeaderBytes + stored + (_cipher is null ? 0 : ArchiveKey.TagBytes);
        ReadStored(frame[BlockHeaderBytes..(end + sizeof(uint))]);
        _checksum = Crc32C.Of(_checksum, frame[..end]);
        Require(_checksum == BinaryPrimitives.ReadUInt32LittleEndian(frame[end..]), damaged);
        Require(TryDecrypt(frame[..end]), $"{damaged}: it fails authentication");
        Require(_codec.TryDecode(frame.Slice(BlockHeaderBytes, stored), _block.AsSpan(0, length)), damaged);
        _unread = _block.AsMemory(0, length);
        _hasEnded = length == 0;
        Require(!_hasEnded || source.Read(frame[..1]) == 0, "is damaged: it has bytes after its end");
        return !_hasEnded;
    }

    private bool TryDecrypt(Span<byte> frame)
    {
        if (_cipher is null)
        {
            return true;
        }

        Span<byte> nonce = stackalloc byte[NonceBytes];
        nonce.Clear();
        BinaryPrimitives.WriteUInt64LittleEndian(nonce, _blocks++);
        var data = frame[BlockHeaderBytes..^ArchiveKey.TagBytes];
        try
        {
            _cipher.Decrypt(nonce, data, frame[^ArchiveKey.TagBytes..], data, frame[..BlockHeaderBytes]);
            return true;
        }
        catch (CryptographicException)
        {
            return false;
        }
    }

    private void ReadStored(Span<byte> buffer)
    {
        var count = source.ReadAtLeast(buffer, buffer.Length, throwOnEndOfStream: false);
        Position += count;
        if (count < buffer.Length)
        {
            throw new ArchiveException($"{name} is cut short: it ends after {Position} bytes.");
        }
    }

    private void Require(bool condition, string problem)
    {
        if (!condition)
        {
            throw new ArchiveException($"{name} {problem}.");
        }
    }
}
