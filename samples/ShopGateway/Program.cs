using ShopGateway;

var builder = WebApplication.CreateBuilder(args);
builder.Logging.AddSimpleConsole(console => console.SingleLine = true).SetMinimumLevel(LogLevel.Warning)
    .AddFilter("Kvorum.ServiceDiscovery", LogLevel.Information);

// The gateway starts this program again for each instance of the service.
await (builder.Configuration["instance"] is { } number ? Orders.RunAsync(builder, number) : Gateway.RunAsync(builder));
