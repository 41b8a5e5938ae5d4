using Kvorum.Client;
using Kvorum.Server;
using ShopLedger;
using LedgerReplica = ShopLedger.Replica<ShopLedger.Ledger, ShopLedger.Transfer, bool>;

var builder = WebApplication.CreateBuilder(args);
builder.Logging.AddFilter("Microsoft.AspNetCore", LogLevel.Warning);
var port = builder.Configuration.GetValue("port", 5300);
var copy = builder.Configuration.GetValue("copy", 0); // 1 to 3 in a cluster, or 0 to run alone
builder.AddKvorum(options =>
{
    options.Name = $"ledger{copy}";
    options.DataPath = builder.Configuration["data"] is { } data ? Path.Combine(data, options.Name) : null;
    foreach (var member in copy == 0 ? [0] : (int[])[1, 2, 3])
    {
        options.Members[$"ledger{member}"] = new($"http://127.0.0.1:{port + 10 + member}");
    }
});
builder.Services.AddSingleton(services =>
    new LedgerReplica(services.GetRequiredService<KvorumClient>(), "ledger", Ledger.Empty, Ledger.Apply));
builder.Services.AddHostedService(services => services.GetRequiredService<LedgerReplica>());

var app = builder.Build();
app.MapGet("/balances", async (LedgerReplica ledger, CancellationToken cancel) =>
    (await ledger.ReadAsync(cancel)).Balances);
app.MapPost("/transfers/{from}/{to}/{amount:int}", async (
    string from, string to, int amount, LedgerReplica ledger, CancellationToken cancel) =>
    await ledger.ExecuteAsync(new Transfer(from, to, amount), cancel)
        ? Results.Ok("done")
        : Results.Conflict("refused"));

await app.Services.WaitForKvorumAsync();
app.Run($"http://127.0.0.1:{port + copy}");
