using System.Runtime.InteropServices;

namespace Kvorum.RocksDb;

/// <summary>
/// Finds and loads the native RocksDB library: the bundled one if present, and otherwise the system's.
/// </summary>
internal static class RocksLibrary
{
    /// <summary>The library name in the imports of <see cref="Native"/>.</summary>
    internal const string Name = "rocksdb";

    private const int MajorMin = 7;
    private const int MajorMax = 12;
    private const int MinorMax = 12;

    private static readonly Lazy<nint> Handle = new(Find);

    /// <summary>Why a library that was found cannot be used.</summary>
    private static string? _tooOld;

    /// <summary>Why the engine cannot be used on this machine, and what to install; null when it can.</summary>
    public static string? Missing => Handle.Value != 0
        ? null
        : _tooOld is not null
            ? $"{_tooOld} Put the library that is published with kvorum beside the program, or install version 7.8 or "
                + "later."
        : OperatingSystem.IsWindows()
            ? "The RocksDB library is missing. Put rocksdb.dll, which is published with kvorum for x64, beside it."
        : OperatingSystem.IsMacOS()
            ? "The RocksDB library is missing. Put librocksdb.dylib, which is published with kvorum, beside it."
        : "The RocksDB library is missing. Put librocksdb.so, which is published with kvorum, beside the program, or "
            + "install the system's, version 7.8 or later (Debian 12: apt-get install librocksdb7.8).";

    /// <exception cref="RocksMissingException">No usable RocksDB library is installed.</exception>
    internal static void EnsureLoaded()
    {
        if (Missing is { } reason)
        {
            throw new RocksMissingException(reason);
        }
    }

    /// <returns>
    /// The name of a function in <see cref="Native"/> that the library lacks; null if it has them all.
    /// </returns>
    internal static string? FunctionMissingFrom(nint library) => typeof(Native).GetMethods()
        .Select(method => method.Name).Where(name => name.StartsWith("rocksdb_", StringComparison.Ordinal))
        .FirstOrDefault(name => !NativeLibrary.TryGetExport(library, name, out _));

    private static nint Find()
    {
        CppRuntime.Share();
        foreach (var name in Names())
        {
            if (!NativeLibrary.TryLoad(name, typeof(RocksLibrary).Assembly, searchPath: null, out var handle))
            {
                continue;
            }

            if (FunctionMissingFrom(handle) is { } function)
            {
                _tooOld = $"The RocksDB library {name} is too old: it lacks {function}.";
                NativeLibrary.Free(handle);
                continue;
            }

            NativeLibrary.SetDllImportResolver(
                typeof(RocksLibrary).Assembly, (asked, _, _) => asked == Name ? handle : 0);
            NativeHeap.PinMmapThreshold();
            return handle;
        }

        return 0;
    }

    /// <summary>
    /// The library names to try: first the bundled one, then the versioned names of Linux distributions.
    /// </summary>
    private static IEnumerable<string> Names()
    {
        yield return RuntimeInformation.RuntimeIdentifier.Contains("musl", StringComparison.Ordinal)
            ? "rocksdb-musl"
            : Name;
        for (var major = MajorMin; OperatingSystem.IsLinux() && major <= MajorMax; major++)
        {
            yield return $"librocksdb.so.{major}";
            for (var minor = 0; minor <= MinorMax; minor++)
            {
                yield return $"librocksdb.so.{major}.{minor}";
            }
        }
    }
}

/// <summary>Thrown if no usable RocksDB library is installed. The message says what to install.</summary>
public sealed class RocksMissingException(string message) : IOException(message);
