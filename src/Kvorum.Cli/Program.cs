Kvorum.Commands.StandardStreams.OccupyClosed();
Kvorum.Commands.InheritedSignals.Reset();
Kvorum.Commands.WindowsConsole.Prepare();
Kvorum.Commands.Client.WindowsKeyFiles.DeleteAtExit();
Kvorum.Cli.RuntimeSettings.RestartIfIgnored(args);
Kvorum.Cli.RuntimeSettings.ProvideHome();
using var signals = new Kvorum.Commands.FirstProcessSignals();
return await Kvorum.Cli.CommandLine.RunAsync(args);
