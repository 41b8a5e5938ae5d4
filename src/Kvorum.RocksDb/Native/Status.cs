using System.Runtime.InteropServices;
using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>Converts RocksDB's error strings to exceptions.</summary>
internal static unsafe class Status
{
    private const string WithoutPeers = "Without peers, try 'kvorum snapshot salvage' before restoring a backup.";

    /// <param name="path">The database's directory, which RocksDB's messages sometimes omit.</param>
    /// <exception cref="EngineCorruptException">Stored bytes are damaged; the message names the file.</exception>
    /// <exception cref="IOException">Any other failure. The state on disk is then unknown.</exception>
    public static void Check(byte* error, string path)
    {
        if (error == null)
        {
            return;
        }

        var text = Marshal.PtrToStringUTF8((nint)error) ?? "";
        Native.rocksdb_free(error);
        var failure = Of(text, path);
        failure.Data[nameof(Status)] = text;
        throw failure;
    }

    /// <returns>
    /// RocksDB's original message, without the added advice; null if this class did not create the exception.
    /// </returns>
    public static string? TextOf(Exception failure) => failure.Data[nameof(Status)] as string;

    private static Exception Of(string text, string path) =>
        text.StartsWith("Corruption", StringComparison.Ordinal)
            ? new EngineCorruptException(
                $"RocksDB found corrupt data in '{path}': {text}. It will not be served. If a majority works without "
                + "this node, move its data directory away and restart it with --join URL in place of "
                + $"--initial-cluster to recover from its peers (docs/guide/operations.md). {WithoutPeers}")
            : new IOException(
                text.Contains("No space left", StringComparison.Ordinal)
                    ? $"RocksDB ran out of disk space in '{path}': {text}. Free some space and restart the node; it "
                        + "recovers from its log without data loss."
                : text.Contains("No such file", StringComparison.Ordinal)
                    ? $"RocksDB is missing a file in '{path}': {text}. Put it back or, if a majority works without "
                        + "this node, move its data directory away and restart it with --join URL in place of "
                        + $"--initial-cluster to recover from its peers. {WithoutPeers}"
                : $"RocksDB in '{path}': {text}");
}
