using System.Runtime.InteropServices;

namespace Kvorum.RocksDb;

/// <summary>Keeps RocksDB from using parts of two C++ runtimes.</summary>
internal static unsafe class CppRuntime
{
    /// <summary>
    /// Makes the system's libstdc++ visible to all libraries, if the process has loaded it. Call it before loading
    /// RocksDB.
    /// </summary>
    /// <remarks>
    /// The bundled RocksDB contains its own libstdc++. glibc shares that copy's unique symbols, such as the ids of
    /// locale facets, with any other copy, but shares its functions only with a visible one. The apphost of .NET 11
    /// leaves the system's copy invisible. With that mixture, RocksDB's streams fail at the first number they format.
    /// This does not cover a native program that loads libstdc++ only after RocksDB.
    /// </remarks>
    public static void Share()
    {
        const int Lazy = 0x1, NoLoad = 0x4, Global = 0x100;
        if (OperatingSystem.IsLinux()
            && NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "dlopen", out var open))
        {
            fixed (byte* name = "libstdc++.so.6\0"u8)
            {
                // With NoLoad, null means that the process has not loaded the library, so there is nothing to share.
                _ = ((delegate* unmanaged<byte*, int, nint>)open)(name, Lazy | NoLoad | Global);
            }
        }
    }
}
