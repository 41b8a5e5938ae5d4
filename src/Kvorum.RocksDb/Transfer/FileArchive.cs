using System.Buffers.Binary;
using System.Globalization;
using System.Text;
using Kvorum.Kv;
using Kvorum.Storage;

namespace Kvorum.RocksDb;

/// <summary>
/// Serializes the files of a closed database as one stream (docs/internals/formats.md, "Engine files"). The stream has
/// file numbers rather than names, so a sender cannot choose where files are written.
/// </summary>
internal static class FileArchive
{
    /// <summary>The RocksDB file that names the current manifest. The manifest in turn lists the table files.</summary>
    public const string Current = "CURRENT";

    /// <summary>The maximum number of SST files, which is several terabytes at RocksDB's default file size.</summary>
    public const int TablesMax = 100_000;

    private const ulong TableKind = 1;
    private const ulong ManifestKind = 2;
    private const string ManifestPrefix = "MANIFEST-";
    private const int BufferBytes = 64 << 10;

    /// <summary>
    /// A file that is being written is synced each time this many bytes have been added, like a snapshot file. A sync
    /// of the Raft log on the same disk then never has to wait for more data than this.
    /// </summary>
    private const long UnsyncedBytesMax = 32 << 20;

    public static void Write(string path, ulong format, ByteSink sink)
    {
        var disk = new ReadOnlyDisk();
        var buffer = new byte[BufferBytes];
        WriteNumbers(sink, format);
        var tables = disk.List(path).Where(name => name.EndsWith(".sst", StringComparison.Ordinal));
        foreach (var number in tables.Select(name => NumberOf(Path.GetFileNameWithoutExtension(name))).Order())
        {
            WriteFile(TableKind, number);
        }

        var manifest = File.ReadAllText(Path.Combine(path, Current)).TrimEnd('\n');
        WriteFile(ManifestKind, NumberOf(manifest[ManifestPrefix.Length..]));

        void WriteFile(ulong kind, ulong number)
        {
            using var file = disk.Open(Path.Combine(path, NameOf(kind, number)), create: false);
            WriteNumbers(sink, kind, number, (ulong)file.Length);
            for (var offset = 0L; file.Read(buffer, offset) is > 0 and var count; offset += count)
            {
                sink(buffer.AsSpan(0, count));
            }
        }
    }

    /// <summary>Reads the source to its end, and stores the files durably in an empty directory.</summary>
    /// <exception cref="EngineCorruptException">The stream is malformed, or of another format.</exception>
    public static void Read(ByteSource source, ulong format, IDisk disk, string path)
    {
        var buffer = new byte[BufferBytes];
        var found = ReadNumber(source);
        Check(format != 0, "an earlier transfer was interrupted, or this engine cannot identify its RocksDB version");
        Check(found == format, $"their format is {found:x16}, and this engine's is {format:x16}");
        var kind = TableKind;
        var number = 0UL;
        for (var tables = 0; kind == TableKind; tables++)
        {
            var previous = number;
            kind = ReadNumber(source);
            number = ReadNumber(source);
            var length = (long)ReadNumber(source);
            Check(kind is TableKind or ManifestKind && length >= 0, "a file has an unknown kind or an invalid length");
            Check(kind == ManifestKind || (number > previous && tables < TablesMax), "tables are unsorted or too many");
            using var file = disk.Open(Path.Combine(path, NameOf(kind, number)), create: true);
            for (var offset = 0L; offset < length;)
            {
                var part = buffer.AsSpan(0, (int)Math.Min(buffer.Length, length - offset));
                Fill(source, part);
                file.Write(part, offset);
                offset += part.Length;
                if (offset == length || offset % UnsyncedBytesMax == 0)
                {
                    file.Sync();
                }
            }
        }

        Check(source(buffer) == 0, "bytes follow the manifest");
        Save(disk, Path.Combine(path, Current), $"{NameOf(kind, number)}\n");
        disk.SyncDirectory(path);
    }

    /// <summary>Writes and syncs a new file.</summary>
    public static void Save(IDisk disk, string path, string text)
    {
        using var file = disk.Open(path, create: true);
        file.Write(Encoding.UTF8.GetBytes(text), 0);
        file.Sync();
    }

    /// <exception cref="EngineCorruptException">The condition is false.</exception>
    public static void Check(bool condition, string found)
    {
        if (!condition)
        {
            throw new EngineCorruptException($"The received files cannot be used: {found}.");
        }
    }

    private static string NameOf(ulong kind, ulong number) => kind == TableKind
        ? string.Create(CultureInfo.InvariantCulture, $"{number:d6}.sst")
        : string.Create(CultureInfo.InvariantCulture, $"{ManifestPrefix}{number:d6}");

    private static ulong NumberOf(string digits) => ulong.Parse(digits, CultureInfo.InvariantCulture);

    private static void WriteNumbers(ByteSink sink, params ReadOnlySpan<ulong> numbers)
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        foreach (var number in numbers)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(bytes, number);
            sink(bytes);
        }
    }

    private static ulong ReadNumber(ByteSource source)
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        Fill(source, bytes);
        return BinaryPrimitives.ReadUInt64LittleEndian(bytes);
    }

    private static void Fill(ByteSource source, Span<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            var count = source(buffer);
            Check(count > 0, "they are truncated");
            buffer = buffer[count..];
        }
    }
}
