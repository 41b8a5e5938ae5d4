return await Kvorum.Cli.CommandLine.RunAsync(args);
