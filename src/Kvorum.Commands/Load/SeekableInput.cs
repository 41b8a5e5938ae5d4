using Kvorum.Storage;

namespace Kvorum.Commands.Load;

/// <summary>Opens a command's input so that it can be read twice.</summary>
internal static class SeekableInput
{
    /// <summary>How much of a pipe is examined before the rest is copied.</summary>
    public const int HeadBytes = 64 << 10;

    /// <summary>The bytes of white space and of byte order marks, in UTF-8, UTF-16 and UTF-32.</summary>
    private static ReadOnlySpan<byte> Blank => [0x00, 0x09, 0x0A, 0x0D, 0x20, 0xBB, 0xBF, 0xEF, 0xFE, 0xFF];

    /// <param name="path">A file or a pipe; null for stdin.</param>
    /// <returns>The file itself, or a private temporary copy of the pipe's content.</returns>
    public static Stream Open(string? path)
    {
        var input = path is null ? Console.OpenStandardInput() : File.OpenRead(path);
        if (input.CanSeek)
        {
            return input;
        }

        using (input)
        {
            return CopyToTemporaryFile(input);
        }
    }

    /// <summary>Of input that cannot be an export, it copies only the head, which suffices to refuse it.</summary>
    public static FileStream CopyToTemporaryFile(Stream input)
    {
        var path = Path.Combine(Path.GetTempPath(), $"kvorum-load-{Guid.NewGuid():N}");
        var copy = OwnerOnly.Open(path, FileMode.CreateNew, FileAccess.ReadWrite, FileShare.Delete);
        try
        {
            // Delete the file at once, so that none is left behind if the process is killed. The open handle stays
            // usable.
            File.Delete(path);
            var head = new byte[HeadBytes];
            var count = input.ReadAtLeast(head, head.Length, throwOnEndOfStream: false);
            copy.Write(head, 0, count);
            if (count == head.Length && MayBeExport(head))
            {
                input.CopyTo(copy);
            }

            return copy;
        }
        catch
        {
            copy.Dispose();
            throw;
        }
    }

    /// <summary>Whether the text may begin with an object, an array or a comment.</summary>
    private static bool MayBeExport(ReadOnlySpan<byte> head) => head.IndexOfAnyExcept(Blank) is >= 0 and var first
        ? "{[/"u8.Contains(head[first])
        : head.ContainsAnyExcept((byte)0);
}
