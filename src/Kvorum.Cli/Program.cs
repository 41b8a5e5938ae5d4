Kvorum.Commands.StandardStreams.OccupyClosed();
Kvorum.Commands.InheritedSignals.Reset();
Kvorum.Commands.WindowsConsole.Prepare();
Kvorum.Commands.Client.WindowsKeyFiles.DeleteAtExit();
Kvorum.Cli.RuntimeSettings.RestartIfIgnored(args);
Kvorum.Cli.RuntimeSettings.ProvideHome();
return await Kvorum.Cli.CommandLine.RunAsync(args);
