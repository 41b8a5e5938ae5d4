namespace Kvorum.RocksDb;

/// <summary>Computes the format id that two engines must share to exchange files.</summary>
internal static class FileFormat
{
    /// <summary>
    /// The layout version. Increment it when the transfer format changes, or when files store something new without a
    /// new cluster version. A new cluster version needs no increment, because members that do not support it receive no
    /// snapshots.
    /// </summary>
    private const ulong Layout = 2;

    /// <summary>
    /// Packs the layout and RocksDB's version, with 16 bits per number. Returns 0 if the version is unknown.
    /// </summary>
    /// <param name="path">
    /// An open database's directory. The C API does not expose the version, but RocksDB saves it there.
    /// </param>
    public static ulong Of(string path) => Version.TryParse(SavedOptions.Find(path, "rocksdb_version"), out var version)
        ? (Layout << 48) | ((ulong)(ushort)version.Major << 32) | ((ulong)(ushort)version.Minor << 16)
            | (ushort)version.Build
        : 0;
}
