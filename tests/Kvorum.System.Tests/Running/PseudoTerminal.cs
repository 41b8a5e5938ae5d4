using System.Diagnostics;
using System.Text;
using Kvorum.Commands;

namespace Kvorum.SystemTests.Running;

/// <summary>The kvorum binary at a terminal of its own, as a person has it: keys go in, a screen comes out.</summary>
internal sealed class PseudoTerminal : IDisposable
{
    public const string CtrlC = "\u0003";
    public const string CtrlD = "\u0004";
    public const string Up = "\u001b[A";

    private const string Program = "script"; // util-linux makes the terminal.
    private const int Rows = 24;

    private readonly Process _process;
    private readonly Screen _screen;
    private readonly Task _reading;

    private PseudoTerminal(Process process, Screen screen)
    {
        _process = process;
        _screen = screen;
        _reading = ReadAsync();
    }

    public Screen Screen => _screen;

    /// <summary>Skips the test, with the reason, where there is no such program.</summary>
    public static PseudoTerminal Start(
        int columns, IReadOnlyDictionary<string, string> environment, params string[] arguments)
    {
        Tool.Require(Program, "Debian package bsdutils");

        // A test run in the background ignores SIGINT, and children inherit that: Ctrl-C must work here.
        var command = $"stty cols {columns} rows {Rows}; exec env --default-signal=INT '{KvorumProcess.Binary}' "
            + string.Join(' ', arguments.Select(argument => $"'{argument}'"));
        var start = new ProcessStartInfo(Program, ["-q", "-e", "-f", "-c", command, "/dev/null"])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            StandardOutputEncoding = new UTF8Encoding(encoderShouldEmitUTF8Identifier: false),
            StandardInputEncoding = new UTF8Encoding(encoderShouldEmitUTF8Identifier: false),
        };
        foreach (var name in start.Environment.Keys.ToArray())
        {
            if (name.StartsWith("KVORUM_", StringComparison.Ordinal))
            {
                start.Environment.Remove(name);
            }
        }

        start.Environment["TERM"] = "xterm-256color";
        foreach (var (name, value) in environment)
        {
            start.Environment[name] = value;
        }

        return new PseudoTerminal(
            Process.Start(start) ?? throw new InvalidOperationException($"'{Program}' did not start."),
            new Screen(columns, Rows, ShownText.CellsOf));
    }

    public async Task TypeAsync(string keys)
    {
        await _process.StandardInput.WriteAsync(keys);
        await _process.StandardInput.FlushAsync();
    }

    /// <summary>Waits until a text stands on the screen, so many times.</summary>
    public async Task ShowsAsync(string text, int times = 1)
    {
        try
        {
            await Wait.UntilAsync(
                $"'{text}' on the screen, {times} times", Wait.Usual, () => _screen.Text.Split(text).Length > times);
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message} There stands:\n{_screen.Text}", e);
        }
    }

    /// <summary>Waits for its end; the exit code.</summary>
    public async Task<int> WaitForExitAsync()
    {
        using var limited = new CancellationTokenSource(Wait.Usual);
        await _process.WaitForExitAsync(limited.Token);
        await _reading;
        return _process.ExitCode;
    }

    public void Dispose()
    {
        if (!_process.HasExited)
        {
            var descendants = Descendants.OfStopped(_process.Id);
            _process.Kill();
            _process.WaitForExit();
            descendants.Kill();
        }

        _process.Dispose();
    }

    private async Task ReadAsync()
    {
        var block = new char[4096];
        while (await _process.StandardOutput.ReadAsync(block) is > 0 and var count)
        {
            _screen.Write(new string(block, 0, count));
        }
    }
}
