using AspireShop;
using Kvorum.Client;
using OpenTelemetry;
using OpenTelemetry.Trace;

var builder = WebApplication.CreateBuilder(args);
builder.AddKvorumClient("kv");
builder.AddKeyedKvorumClient("kv"); // Orleans looks its client up by the resource's name.
builder.UseOrleansClient();
builder.Services.AddOpenTelemetry().UseOtlpExporter()
    .WithTracing(tracing => tracing.AddAspNetCoreInstrumentation().AddSource("Microsoft.Orleans.Application"));

var app = builder.Build();
app.MapHealthChecks("/health");
app.MapGet("/", async (KvorumClient kv) => $"Today's offer: {(await kv.GetAsync("offer"))?.Text ?? "none"}");
app.MapPut("/offer/{item}", async (string item, KvorumClient kv) => await kv.PutAsync("offer", item));
app.MapGet("/carts/{user}", (string user, IGrainFactory grains) => grains.GetGrain<ICart>(user).ListAsync());
app.MapPut("/carts/{user}/{item}", (string user, string item, IGrainFactory grains) =>
    grains.GetGrain<ICart>(user).AddAsync(item));
app.Run();
