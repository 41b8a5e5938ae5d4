using Kvorum.Client;

namespace ShopGateway;

/// <summary>An instance of the service. It listens on any free port, and registers that.</summary>
internal static class Orders
{
    public static async Task RunAsync(WebApplicationBuilder builder, string number)
    {
        builder.Services.AddKvorumClient(builder.Configuration["cluster"] ?? "http://127.0.0.1:5101");
        builder.Services.AddKvorumRegistration("orders");

        var app = builder.Build();
        app.MapGet("/orders", () => $"instance {number} has no orders\n");

        // Stop when the gateway closes this input, or ends.
        _ = Task.Run(() =>
        {
            Console.In.ReadToEnd();
            app.Lifetime.StopApplication();
        });
        await app.RunAsync("http://127.0.0.1:0");
    }
}
