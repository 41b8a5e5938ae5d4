Kvorum.Cli.InheritedSignals.Reset();
Kvorum.Cli.RuntimeSettings.RestartIfIgnored(args);
return await Kvorum.Cli.CommandLine.RunAsync(args);
