using System.Runtime.InteropServices;
using System.Text;

namespace Kvorum.Commands;

/// <summary>Makes the standard streams of Windows behave like those of Unix.</summary>
internal static partial class WindowsConsole
{
    private const int Output = -11;
    private const int Error = -12;

    public static Encoding Utf8 { get; } = new UTF8Encoding(encoderShouldEmitUTF8Identifier: false);

    /// <summary>
    /// Whether stdout is a pipe that its reader has closed. The pipe's state is queried, because console writes to a
    /// closed pipe report no error.
    /// </summary>
    public static bool IsOutputClosed
    {
        get
        {
            const int PipeLocalInformation = 24, StateAt = 8, Closing = 4;
            Span<int> pipe = stackalloc int[10];
            var status = NtQueryInformationFile(
                GetStdHandle(Output), stackalloc nint[2], pipe, pipe.Length * sizeof(int), PipeLocalInformation);
            return status == 0 && pipe[StateAt] == Closing;
        }
    }

    /// <summary>Enables UTF-8 and ANSI escape sequences. Call it before the console is used.</summary>
    public static void Prepare()
    {
        if (!OperatingSystem.IsWindows())
        {
            return;
        }

        // Restore the code page on exit, because the console outlives this process. It is 0 if there is no console.
        var former = GetConsoleOutputCP();
        if (former != 0 && former != Utf8.CodePage)
        {
            _ = SetConsoleOutputCP(Utf8.CodePage);
            AppDomain.CurrentDomain.ProcessExit += (_, _) => _ = SetConsoleOutputCP(former);
        }

        foreach (var stream in (ReadOnlySpan<int>)[Output, Error])
        {
            const int VirtualTerminalProcessing = 4;
            if (GetConsoleMode(GetStdHandle(stream), out var mode) != 0)
            {
                _ = SetConsoleMode(GetStdHandle(stream), mode | VirtualTerminalProcessing);
            }
        }

        Console.SetOut(new StreamWriter(Console.OpenStandardOutput(), Utf8) { AutoFlush = true });
        Console.SetError(new StreamWriter(Console.OpenStandardError(), Utf8) { AutoFlush = true });
        if (Console.IsInputRedirected)
        {
            Console.SetIn(new StreamReader(Console.OpenStandardInput(), Utf8));
        }
    }

    [LibraryImport("kernel32")]
    private static partial nint GetStdHandle(int stream);

    [LibraryImport("kernel32")]
    private static partial int GetConsoleOutputCP();

    [LibraryImport("kernel32")]
    private static partial int SetConsoleOutputCP(int codePage);

    [LibraryImport("kernel32")]
    private static partial int GetConsoleMode(nint console, out int mode);

    [LibraryImport("kernel32")]
    private static partial int SetConsoleMode(nint console, int mode);

    [LibraryImport("ntdll")]
    private static partial int NtQueryInformationFile(
        nint file, Span<nint> status, Span<int> result, int bytes, int kind);
}
