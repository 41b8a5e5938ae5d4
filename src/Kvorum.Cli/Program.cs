Kvorum.Cli.InheritedSignals.Reset();
Kvorum.Cli.WindowsConsole.Prepare();
Kvorum.Cli.RuntimeSettings.RestartIfIgnored(args);
return await Kvorum.Cli.CommandLine.RunAsync(args);
