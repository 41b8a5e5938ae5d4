using Kvorum.Storage;

namespace Kvorum.Commands.Load;

/// <summary>Opens a command's input so that it can be read twice.</summary>
internal static class SeekableInput
{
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

    private static FileStream CopyToTemporaryFile(Stream input)
    {
        var path = Path.Combine(Path.GetTempPath(), $"kvorum-load-{Guid.NewGuid():N}");
        var copy = OwnerOnly.Open(path, FileMode.CreateNew, FileAccess.ReadWrite, FileShare.Delete);
        try
        {
            // Delete the file at once, so that none is left behind if the process is killed. The open handle stays
            // usable.
            File.Delete(path);
            input.CopyTo(copy);
            return copy;
        }
        catch
        {
            copy.Dispose();
            throw;
        }
    }
}
