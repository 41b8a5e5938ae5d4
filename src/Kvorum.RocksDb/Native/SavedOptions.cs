namespace Kvorum.RocksDb;

/// <summary>The options that RocksDB saves in a database's directory at each open and each change.</summary>
internal static class SavedOptions
{
    /// <returns>
    /// The option's value in the newest OPTIONS file; null if the file or the option is missing, or the file cannot be
    /// read.
    /// </returns>
    public static string? Find(string path, string name)
    {
        var prefix = $"{name}=";
        try
        {
            var newest = Directory.GetFiles(path, "OPTIONS-*").Where(file => !Path.HasExtension(file))
                .OrderBy(file => file.Length).ThenBy(file => file, StringComparer.Ordinal).LastOrDefault();
            return newest is null ? null : File.ReadLines(newest).Select(line => line.Trim())
                .FirstOrDefault(line => line.StartsWith(prefix, StringComparison.Ordinal))?[prefix.Length..];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null; // An unreadable file is harmless: RocksDB does not need it, and writes a new one.
        }
    }
}
