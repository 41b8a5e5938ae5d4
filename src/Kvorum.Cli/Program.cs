Kvorum.Cli.InheritedSignals.StopIgnoringInterrupt();
Kvorum.Cli.RuntimeSettings.RestartIfIgnored(args);
return await Kvorum.Cli.CommandLine.RunAsync(args);
