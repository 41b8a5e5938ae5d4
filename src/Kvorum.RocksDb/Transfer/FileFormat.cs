namespace Kvorum.RocksDb;

/// <summary>Computes the format id that two engines must share to exchange files.</summary>
internal static class FileFormat
{
    /// <summary>
    /// The version of Kvorum's layout of the transferred files. Increment it when the transfer format changes, or when
    /// the files store something new that is not tied to a new cluster version. A change that is tied to a new cluster
    /// version needs no increment, because members that do not support that version receive no snapshots.
    /// </summary>
    private const ulong Layout = 2;

    /// <summary>
    /// Returns the format id, which packs the layout version and RocksDB's major, minor and patch versions into 16 bits
    /// each. Returns 0 if RocksDB's version is unknown.
    /// </summary>
    /// <param name="path">
    /// The directory of an open database. RocksDB's C API does not expose its version, so the version is read from the
    /// options file in this directory.
    /// </param>
    public static ulong Of(string path) => Version.TryParse(SavedOptions.Find(path, "rocksdb_version"), out var version)
        ? (Layout << 48) | ((ulong)(ushort)version.Major << 32) | ((ulong)(ushort)version.Minor << 16)
            | (ushort)version.Build
        : 0;
}
