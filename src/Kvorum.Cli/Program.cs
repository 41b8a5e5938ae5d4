if (args is [Kvorum.Commands.Locks.CommandGuard.Argument, var orders, var reports, _, ..] && OperatingSystem.IsLinux())
{
    return await Kvorum.Commands.Locks.CommandGuard.RunAsync(orders, reports, args[3..]);
}

Kvorum.Commands.StandardStreams.OccupyClosed();
Kvorum.Commands.InheritedSignals.Reset();
Kvorum.Commands.WindowsConsole.Prepare();
Kvorum.Commands.Client.WindowsKeyFiles.DeleteAtExit();
Kvorum.Cli.RuntimeSettings.RestartIfIgnored(args);
Kvorum.Cli.RuntimeSettings.ProvideHome();
using var signals = new Kvorum.Commands.FirstProcessSignals();
return await Kvorum.Cli.CommandLine.RunAsync(args);
