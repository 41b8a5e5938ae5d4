using Kvorum.Client;
using Kvorum.Orleans.Tests;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;

if (args is not ["silo", var endpoints, .. var settings])
{
    return await TestProgram.Main(args);
}

// A silo that a test can kill. Its providers come from configuration, as under Aspire.
var builder = Host.CreateEmptyApplicationBuilder(null);
builder.Configuration.AddCommandLine(settings);
builder.Logging.SetMinimumLevel(LogLevel.Warning).AddSimpleConsole(console =>
    (console.SingleLine, console.TimestampFormat, console.UseUtcTimestamp) = (true, "HH:mm:ss.f ", true));
builder.Services.AddKeyedSingleton("kv", (_, _) => new KvorumClient(endpoints));
builder.UseOrleans(silo => Hosts.OnLoopback(silo, builder.Configuration.GetValue<int>("Port"))
    .Configure<ReminderOptions>(options => options.MinimumReminderPeriod = JournalGrain.ReminderPeriod)
    .Configure<ClusterMembershipOptions>(options =>
        (options.ProbeTimeout, options.NumMissedProbesLimit) = (TimeSpan.FromSeconds(2), 2)));
using var host = builder.Build();
await host.StartAsync();
Console.WriteLine(FailoverTests.Started);
await Console.In.ReadToEndAsync(); // No process outlives a killed test run.
return 0;
