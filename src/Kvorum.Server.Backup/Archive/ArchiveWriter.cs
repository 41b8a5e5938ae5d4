using System.Buffers;
using System.Buffers.Binary;
using System.Security.Cryptography;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Storage;
using static Kvorum.Server.Backup.Archive.ArchiveFormat;

namespace Kvorum.Server.Backup.Archive;

/// <summary>Writes one file of an archive: compressed, optionally encrypted, checksummed blocks.</summary>
internal sealed class ArchiveWriter : IDisposable
{
    private readonly ByteSink _sink;
    private readonly AesGcm? _cipher;
    private readonly BlockCodec _codec = new();
    private readonly byte[] _block = ArrayPool<byte>.Shared.Rent(BlockBytesMax);
    private readonly byte[] _frame = ArrayPool<byte>.Shared.Rent(FrameBytesMax);
    private int _length;
    private uint _checksum;
    private ulong _blocks;

    public ArchiveWriter(ByteSink sink, string name, ArchiveKey? key, ArchivePreamble preamble)
    {
        Span<byte> header = stackalloc byte[HeaderBytes];
        Magic.CopyTo(header);
        BinaryPrimitives.WriteUInt32LittleEndian(header[VersionOffset..], ArchiveFormat.Version);
        BinaryPrimitives.WriteUInt64LittleEndian(header[KeyIdOffset..], key?.Id ?? 0);
        BinaryPrimitives.WriteUInt64LittleEndian(header[NameOffset..], HashOf(name));
        RandomNumberGenerator.Fill(header[SaltOffset..ChecksumOffset]);
        _checksum = Crc32C.Of(header[..ChecksumOffset]);
        BinaryPrimitives.WriteUInt32LittleEndian(header[ChecksumOffset..], _checksum);
        _sink = sink;
        _cipher = key?.CipherFor(header);
        sink(header);

        var count = Math.Min(preamble.Incarnations.Count, byte.MaxValue);
        Write([(byte)count]);
        for (var i = 0; i < count; i++)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(header, preamble.Incarnations[i]);
            Write(header[..sizeof(ulong)]);
        }

        WriteMark(preamble.End);
    }

    public void Write(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            var count = Math.Min(bytes.Length, BlockBytesMax - _length);
            bytes[..count].CopyTo(_block.AsSpan(_length));
            bytes = bytes[count..];
            _length += count;
            if (_length == BlockBytesMax)
            {
                WriteBlock();
            }
        }
    }

    public void WriteMark(in LogMark mark)
    {
        Span<byte> bytes = stackalloc byte[MarkBytes];
        Encode(mark, bytes);
        Write(bytes);
    }

    public void WriteEntry(ReadOnlySpan<byte> entry)
    {
        Span<byte> length = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(length, entry.Length);
        Write(length);
        Write(entry);
    }

    /// <summary>Writes the buffered bytes, and then the empty block that marks the end of the file.</summary>
    public void Complete()
    {
        if (_length > 0)
        {
            WriteBlock();
        }

        WriteBlock();
    }

    public void Dispose()
    {
        _cipher?.Dispose();
        _codec.Dispose();
        ArrayPool<byte>.Shared.Return(_block);
        ArrayPool<byte>.Shared.Return(_frame);
    }

    private void WriteBlock()
    {
        var frame = _frame.AsSpan();
        var stored = _length == 0 ? 0 : _codec.Encode(_block.AsSpan(0, _length), frame[BlockHeaderBytes..]);
        BinaryPrimitives.WriteInt32LittleEndian(frame, stored);
        BinaryPrimitives.WriteInt32LittleEndian(frame[sizeof(int)..], _length);
        var end = BlockHeaderBytes + stored;
        if (_cipher is not null)
        {
            Span<byte> nonce = stackalloc byte[NonceBytes];
            nonce.Clear();
            BinaryPrimitives.WriteUInt64LittleEndian(nonce, _blocks++);
            var data = frame[BlockHeaderBytes..end];
            _cipher.Encrypt(nonce, data, data, frame.Slice(end, ArchiveKey.TagBytes), frame[..BlockHeaderBytes]);
            end += ArchiveKey.TagBytes;
        }

        _checksum = Crc32C.Of(_checksum, frame[..end]);
        BinaryPrimitives.WriteUInt32LittleEndian(frame[end..], _checksum);
        _sink(frame[..(end + sizeof(uint))]);
        _length = 0;
    }
}
