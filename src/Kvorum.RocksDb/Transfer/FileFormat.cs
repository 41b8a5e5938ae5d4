namespace Kvorum.RocksDb;

/// <summary>What two engines must have in common to take each other's files.</summary>
internal static class FileFormat
{
    /// <summary>
    /// Raise it when files are sent differently, or store something new that no cluster version guards. What needs a
    /// new cluster version needs no raise: the version fence keeps snapshots from members that do not support it.
    /// </summary>
    private const ulong Layout = 2;

    /// <summary>The layout and the library's version, 16 bits for each number; 0 if the version is unknown.</summary>
    /// <param name="path">Of an open database. The C API lacks the version, but each open saves it there.</param>
    public static ulong Of(string path) => Version.TryParse(SavedOptions.Find(path, "rocksdb_version"), out var version)
        ? (Layout << 48) | ((ulong)(ushort)version.Major << 32) | ((ulong)(ushort)version.Minor << 16)
            | (ushort)version.Build
        : 0;
}
