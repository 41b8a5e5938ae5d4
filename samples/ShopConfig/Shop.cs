using Kvorum.Client;
using Kvorum.Server;

namespace ShopConfig;

/// <summary>
/// One shop: an ordinary web program, and in it a node that knows the prices and switches of all three.
/// </summary>
internal static class Shop
{
    private static readonly ReadOptions Local = new() { Consistency = ReadConsistency.Local };

    public static async Task<int> RunAsync(ShopSettings settings)
    {
        var builder = WebApplication.CreateBuilder();
        builder.WebHost.UseUrls(settings.Url(settings.Shop));
        builder.AddKvorum(options =>
        {
            options.Name = $"shop-{settings.Shop}";
            options.DataPath = settings.DataPath is { } data ? Path.Combine(data, options.Name) : null;
            options.HistoryBytesMax = 64 << 20; // Undo then reaches back through the last 64 MiB of changes.
            for (var shop = 1; shop <= ShopSettings.Shops; shop++)
            {
                options.Members[$"shop-{shop}"] = settings.PeerUrl(shop);
            }
        });
        if (settings.HasParent)
        {
            builder.Logging.SetMinimumLevel(LogLevel.Error); // Three logs at once would hide what the parent says.
        }

        var app = builder.Build();
        app.MapKvorum(); // The store itself, at /kvorum/v1/kv/…. Outside Development, it needs RequireAuthorization.
        app.MapHealthChecks("/health");
        MapPrices(app);
        MapSwitches(app);
        if (settings.HasParent)
        {
            ThreeShops.StopWithParent(app.Lifetime);
        }

        await app.RunAsync();
        return 0;
    }

    private static void MapPrices(WebApplication app)
    {
        app.MapPut("/prices/{item}/{price:decimal}", async (string item, decimal price, KvorumClient kv) =>
            Results.Ok(new { item, price, revision = await kv.PutJsonAsync($"prices/{item}", price) }));

        app.MapGet("/prices/{item}", async (string item, KvorumClient kv) =>
        {
            // A slightly stale switch is acceptable, so it is read locally. The price must be the latest of any shop.
            var isSale = (await kv.GetAsync("switches/sale", Local))?.Text == "on";
            return await kv.GetJsonAsync<decimal>($"prices/{item}") is { Value: var price }
                ? Results.Ok(new { item, price = isSale ? price / 2 : price, isSale })
                : Results.NotFound();
        });
    }

    private static void MapSwitches(WebApplication app)
    {
        app.MapGet("/switches/{name}", async (string name, KvorumClient kv) =>
            Results.Ok(new { name, state = (await kv.GetAsync($"switches/{name}"))?.Text ?? "off" }));

        app.MapPut("/switches/{name}/{state:regex(^(on|off)$)}", async (string name, string state, KvorumClient kv) =>
        {
            await kv.PutAsync($"switches/{name}", state);
            return Results.Ok(new { name, state });
        });
    }
}
