using System.Runtime.InteropServices;

namespace Kvorum.Commands;

/// <summary>Queries and writes the standard streams directly, without changing the terminal's mode.</summary>
internal static partial class StandardStreams
{
    private const int Input = 0;
    private const int Output = 1;
    private const int Error = 2;

    /// <summary>POLLIN.</summary>
    private const short Readable = 0x01;

    /// <summary>POLLOUT.</summary>
    private const short Writable = 0x04;

    /// <summary>Whether stdout is a pipe that its reader has closed.</summary>
    public static bool IsOutputClosed =>
        OperatingSystem.IsWindows() ? WindowsConsole.IsOutputClosed : (Poll(Output, Wanted) & Broken) != 0;

    /// <summary>
    /// Whether stdin is a terminal and this process is in its foreground. A background job that reads the terminal is
    /// suspended.
    /// </summary>
    public static bool OwnsTerminal =>
        OperatingSystem.IsWindows() ? !Console.IsInputRedirected : ForegroundGroup(Input) == OwnGroup();

    /// <summary>Whether this process is a background job of the terminal on stderr.</summary>
    public static bool IsInBackground =>
        !OperatingSystem.IsWindows() && ForegroundGroup(Error) is > 0 and var group && group != OwnGroup();

    /// <summary>
    /// The poll flags of a closed descriptor: POLLERR, POLLHUP and POLLNVAL. POLLNVAL is omitted on macOS, which
    /// reports it for every device, such as /dev/null.
    /// </summary>
    private static int Broken => 0x08 | 0x10 | (OperatingSystem.IsMacOS() ? 0 : 0x20);

    /// <summary>
    /// The events to poll for. macOS reports no errors for a descriptor unless some event is requested.
    /// </summary>
    private static short Wanted => OperatingSystem.IsMacOS() ? Writable : default;

    /// <summary>
    /// Opens /dev/null for each standard stream that the parent process closed. Otherwise the next file or pipe would
    /// get the stream's descriptor, and with it the log. Call it before opening anything.
    /// </summary>
    public static void OccupyClosed()
    {
        const int ReadOnly = 0;
        const int WriteOnly = 1;
        const short NotOpen = 0x20; // POLLNVAL.
        for (var file = Input; file <= Error && OperatingSystem.IsLinux(); file++)
        {
            if (Poll(file, Wanted) == NotOpen)
            {
                // This takes the lowest free descriptor. Reading stdin and writing stdout still fail.
                _ = Open("/dev/null", file == Output ? ReadOnly : WriteOnly);
            }
        }
    }

    /// <summary>Returns whether Enter was pressed since the last call, and discards the typed input.</summary>
    /// <remarks>
    /// On Unix this does not use Console.ReadKey, because that depends on a terminal mode which is lost when the shell
    /// moves the process to the background.
    /// </remarks>
    public static bool WasEnterPressed()
    {
        const int LinesMax = 100;
        Span<byte> line = stackalloc byte[4096];
        var wasPressed = false;
        while (OperatingSystem.IsWindows() && OwnsTerminal && Console.KeyAvailable)
        {
            wasPressed |= Console.ReadKey(intercept: true).Key is ConsoleKey.Enter;
        }

        for (var count = 0; count < LinesMax && OwnsTerminal && Poll(Input, Readable) == Readable; count++)
        {
            wasPressed |= Read(Input, line, (nuint)line.Length) > 0;
        }

        return wasPressed;
    }

    /// <summary>
    /// Writes directly to stdout or stderr, because .NET's console streams would first send escape codes to a terminal.
    /// </summary>
    /// <exception cref="IOException">The reader is gone, or the file is full.</exception>
    public static void Write(bool isError, ReadOnlySpan<byte> bytes)
    {
        const int Interrupted = 4;
        if (OperatingSystem.IsWindows())
        {
            using var stream = isError ? Console.OpenStandardError() : Console.OpenStandardOutput();
            stream.Write(bytes);
            return;
        }

        var file = isError ? Error : Output;
        var wouldBlock = OperatingSystem.IsLinux() ? 11 : 35;
        while (!bytes.IsEmpty)
        {
            var written = Write(file, bytes, (nuint)bytes.Length);
            if (written >= 0)
            {
                bytes = bytes[(int)written..];
                continue;
            }

            var error = Marshal.GetLastPInvokeError();
            if (error == Interrupted || error == wouldBlock)
            {
                Poll(file, Writable, Timeout.Infinite);
            }
            else
            {
                throw new IOException(Marshal.GetPInvokeErrorMessage(error));
            }
        }
    }

    private static short Poll(int file, short wanted, int timeoutMilliseconds = 0)
    {
        var state = new PollState { File = file, Wanted = wanted };
        return !OperatingSystem.IsWindows() && Poll(ref state, 1, timeoutMilliseconds) > 0 ? state.Found : default;
    }

    [LibraryImport("libc", EntryPoint = "poll")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Poll(ref PollState files, nuint count, int timeoutMilliseconds);

    [LibraryImport("libc", EntryPoint = "open", StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "read")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial nint Read(int file, Span<byte> buffer, nuint count);

    [LibraryImport("libc", EntryPoint = "write", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial nint Write(int file, ReadOnlySpan<byte> buffer, nuint count);

    [LibraryImport("libc", EntryPoint = "tcgetpgrp")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int ForegroundGroup(int file);

    [LibraryImport("libc", EntryPoint = "getpgrp")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int OwnGroup();

    /// <summary>struct pollfd.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct PollState
    {
        public int File;
        public short Wanted;
        public short Found;
    }
}
