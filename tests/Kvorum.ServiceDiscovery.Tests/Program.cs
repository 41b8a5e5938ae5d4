using Kvorum.ServiceDiscovery.Tests;

return args is ["instance", .. var settings] ? await InstanceProcess.RunAsync(settings) : await TestProgram.Main(args);
