using System.Security.Cryptography;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>Verifies a snapshot file's hash and, if possible, locates any corruption.</summary>
internal sealed class SnapshotCheck(FileStream file, string path, BoltReader database)
{
    /// <summary>
    /// The length of a database is always a multiple of this size. The file length modulo this size therefore shows
    /// whether a hash has been appended.
    /// </summary>
    private const int SectorBytes = 512;

    private const int HashBytes = SHA256.HashSizeInBytes;

    private static readonly string[] Buckets = ["key", "lease", "members", "meta", "auth", "authRoles", "authUsers"];

    /// <param name="mayLackHash">Accepts a database copied from a data directory, which has no hash.</param>
    /// <param name="onProgress">Receives the number of bytes checked so far.</param>
    /// <returns>The SHA-256 of the database, and whether the file includes it.</returns>
    /// <exception cref="IOException">The file cannot be read.</exception>
    /// <exception cref="InvalidDataException">The file is truncated or corrupt, or lacks a required hash.</exception>
    public (string Hash, bool IsInFile) Run(bool mayLackHash, Action<long> onProgress)
    {
        if (file.Length < database.End)
        {
            throw new InvalidDataException(
                $"{path} is truncated: expected at least {database.End} bytes, found its end at offset {file.Length}.");
        }

        var hasHash = file.Length % SectorBytes == HashBytes;
        if (!hasHash && !mayLackHash)
        {
            var rest = file.Length % SectorBytes;
            throw new InvalidDataException(rest switch
            {
                0 => $"{path}: expected a snapshot that ends in a hash, found {file.Length} bytes without one. If it "
                    + "was copied from a data directory, use --skip-hash-check.",
                < HashBytes => $"{path} is truncated: expected {HashBytes} bytes of hash at its end, found less at "
                    + $"offset {file.Length - rest}.",
                _ => $"{path} is truncated, or other output was appended to it: expected {HashBytes} bytes of hash at "
                    + $"offset {file.Length - rest}, found {rest}.",
            });
        }

        var sums = new BlockChecksums();
        var found = HashOf(file.Length - (hasHash ? HashBytes : 0), sums, onProgress);
        if (hasHash)
        {
            var expected = new byte[HashBytes];
            file.ReadExactly(expected);
            if (!expected.AsSpan().SequenceEqual(found))
            {
                throw new InvalidDataException(
                    $"{path} is damaged{LocateCorruption(sums)}: expected SHA-256 "
                    + $"{Convert.ToHexStringLower(expected)}, found {Convert.ToHexStringLower(found)}.");
            }
        }

        return (Convert.ToHexStringLower(found), hasHash);
    }

    private byte[] HashOf(long length, BlockChecksums sums, Action<long> onProgress)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var buffer = new byte[1 << 20];
        while (file.Position < length)
        {
            var part = buffer.AsSpan(0, (int)Math.Min(length - file.Position, buffer.Length));
            var start = file.Position;
            file.ReadExactly(part);
            hash.AppendData(part);
            var pages = (int)Math.Clamp(database.End - start, 0, part.Length);
            sums.Add(part[..(pages / BoltFormat.PageBytes * BoltFormat.PageBytes)]);
            onProgress(file.Position);
        }

        return hash.GetHashAndReset();
    }

    /// <summary>
    /// Describes where the corruption is, such as " between offset 8192 and 12288"; empty if unknown.
    /// </summary>
    private string LocateCorruption(BlockChecksums sums)
    {
        var table = new byte[BoltFormat.PageBytes - BoltFormat.PageHeaderBytes];
        file.Position = BlockChecksums.Offset;
        if (file.ReadAtLeast(table, table.Length, throwOnEndOfStream: false) == table.Length
            && sums.FindDamage(table) is { } damage)
        {
            return damage.From == 0
                ? $" before offset {damage.To}, or in the hash itself"
                : $" between offset {damage.From} and {damage.To}";
        }

        // Files saved by etcd have no checksum table, so look for a structural error instead.
        try
        {
            foreach (var bucket in Buckets)
            {
                foreach (var _ in database.Read(bucket))
                {
                    // Enumerating the rows validates their pages.
                }
            }

            return "";
        }
        catch (InvalidDataException e)
        {
            return $" ({e.Message})";
        }
    }
}
