using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OpenTelemetry;

var builder = Host.CreateApplicationBuilder(args);
builder.AddKeyedKvorumClient("kv");
builder.UseOrleans(); // The AppHost selects Kvorum for clustering, grain storage and reminders.
builder.Services.AddOpenTelemetry().UseOtlpExporter()
    .WithTracing(tracing => tracing.AddSource("Microsoft.Orleans.Application"));
builder.Build().Run();
