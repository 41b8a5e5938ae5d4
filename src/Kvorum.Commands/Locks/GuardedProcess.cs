using System.Diagnostics;
using System.Globalization;
using System.IO.Pipes;
using System.Runtime.Versioning;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Locks;

/// <summary>The command of 'kvorum lock' as the child of a <see cref="CommandGuard"/>.</summary>
[SupportedOSPlatform("linux")]
internal sealed class GuardedProcess : CommandProcess
{
    private readonly string _name;
    private readonly AnonymousPipeServerStream _orders;
    private readonly StreamReader _reports;

    /// <summary>Whether this process adopts the command's processes if the guard is killed.</summary>
    private readonly bool _adopts;

    /// <summary>Completes with the guard's first report, after which the command can be found.</summary>
    private readonly Task<string?> _start;

    private GuardedProcess(Process guard, string name, AnonymousPipeServerStream orders, Stream reports, bool adopts)
        : base(guard)
    {
        _name = name;
        _orders = orders;
        _reports = new StreamReader(reports);
        _adopts = adopts;
        _start = _reports.ReadLineAsync();
    }

    public static GuardedProcess Start(string name, ProcessStartInfo start)
    {
        var orders = new AnonymousPipeServerStream(PipeDirection.Out, HandleInheritability.Inheritable);
        var reports = new AnonymousPipeServerStream(PipeDirection.In, HandleInheritability.Inheritable);
        string[] line =
        [
            .. ProgramPath.ThisProgram(), CommandGuard.Argument, orders.GetClientHandleAsString(),
            reports.GetClientHandleAsString(), start.FileName, .. start.ArgumentList,
        ];
        start.FileName = line[0];
        start.ArgumentList.Clear();
        Array.ForEach(line[1..], start.ArgumentList.Add);

        // After 'helper & exec kvorum lock', this process has children whose orphans are not the command's.
        var adopts = !Orphans.HasChildren() && Orphans.Adopt();
        var guard = Run(start);
        orders.DisposeLocalCopyOfClientHandle();
        reports.DisposeLocalCopyOfClientHandle();
        return new GuardedProcess(guard, name, orders, reports, adopts);
    }

    public override async Task<int> WaitForExitAsync()
    {
        if (await _start.ConfigureAwait(false) is { Length: > 0 } reason)
        {
            throw NotStarted(_name, reason);
        }

        if (await _reports.ReadLineAsync().ConfigureAwait(false) is { } code)
        {
            return int.Parse(code, CultureInfo.InvariantCulture);
        }

        var guardCode = await base.WaitForExitAsync().ConfigureAwait(false); // It was killed.
        await StopAsync(TimeSpan.Zero).ConfigureAwait(false);
        return guardCode;
    }

    public override async Task StopAsync(TimeSpan grace)
    {
        await _start.ConfigureAwait(false);
        await ProcessTree.StopAsync(
            () => ProcessTree.Of(_adopts && Child.HasExited ? Environment.ProcessId : Child.Id).Skip(1), grace)
            .ConfigureAwait(false);
    }

    /// <summary>Dismisses the guard, which then leaves alone what the command has left running.</summary>
    public override void Dispose()
    {
        try
        {
            _orders.WriteByte(0);
        }
        catch (IOException)
        {
            // The guard has exited.
        }

        Child.WaitForExit();
        _orders.Dispose();
        _reports.Dispose();
        base.Dispose();
    }
}
