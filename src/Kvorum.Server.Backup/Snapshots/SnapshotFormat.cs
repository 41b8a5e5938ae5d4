namespace Kvorum.Server.Backup.Snapshots;

/// <summary>Identifies, from its first bytes, the format of a file that was given as a snapshot.</summary>
internal static class SnapshotFormat
{
    /// <summary>How many bytes are examined. This covers every signature, including tar's at offset 257.</summary>
    public const int HeadBytes = 512;

    public static byte[] HeadOf(FileStream file)
    {
        var head = new byte[HeadBytes];
        return head[..RandomAccess.Read(file.SafeFileHandle, head, 0)];
    }

    public static bool IsDatabase(ReadOnlySpan<byte> head) =>
        head.Length > BoltFormat.PageHeaderBytes && head[BoltFormat.PageHeaderBytes..] is [0xED, 0xDA, 0x0C, 0xED, ..];

    public static bool IsGzip(ReadOnlySpan<byte> head) => head is [0x1F, 0x8B, ..];

    public static bool IsZip(ReadOnlySpan<byte> head) => head.StartsWith("PK\u0003\u0004"u8);

    public static bool IsTar(ReadOnlySpan<byte> head) => head.Length == HeadBytes && head[257..].StartsWith("ustar"u8);

    public static bool IsArchive(ReadOnlySpan<byte> head) => IsGzip(head) || IsZip(head) || IsTar(head);

    /// <summary>
    /// Returns text for an error message that says what a file is, given that it is not a database. Adds advice where
    /// possible.
    /// </summary>
    public static string Describe(ReadOnlySpan<byte> head, string path) => head switch
    {
        [] => "an empty file",
        [0x28, 0xB5, 0x2F, 0xFD, ..] => Compressed("zstd"),
        [0xFD, 0x37, 0x7A, 0x58, 0x5A, ..] => Compressed("xz"),
        [0x42, 0x5A, 0x68, ..] => Compressed("bzip2"),
        [0x04, 0x22, 0x4D, 0x18, ..] => Compressed("lz4"),
        [(byte)'{' or (byte)'[', ..] or [0xFF, 0xFE, (byte)'{' or (byte)'[', ..]
            or [0xEF, 0xBB, 0xBF, (byte)'{' or (byte)'[', ..] =>
            "JSON. Use a file written by 'snapshot save', or 'kvorum load' for an export of keys",
        [0xFF, 0xFE, ..] or [0xEF, 0xBB, 0xBF, ..] =>
            "text with a byte order mark. PowerShell's '>' corrupts binary output: save the snapshot again, to a file",
        _ when path.EndsWith(".snap", StringComparison.Ordinal) || path.EndsWith(".wal", StringComparison.Ordinal) =>
            "a Raft snapshot or log segment. Use a file written by 'snapshot save', or etcd's member/snap/db",
        _ when head.StartsWith("Salted__"u8) || head.StartsWith("age-encryption"u8) || head.StartsWith("-----BEGIN"u8)
            => "an encrypted file. Decrypt it first",
        _ when head.StartsWith("AAAAAAAAAAAEAAAA"u8) => "base64. Decode it first",
        [(byte)'<', ..] => "HTML or XML, possibly the error page of a failed download",
        _ => "unrecognized data at offset 0",
    };

    private static string Compressed(string tool) =>
        $"data compressed with {tool}. Pipe '{tool} -dc FILE' into this command, with '-' as the file";
}
