using Microsoft.Extensions.Configuration;

var builder = DistributedApplication.CreateBuilder(args);

// With this limit, undo reaches back through the last 64 MiB of changes.
var kv = builder.AddKvorum("kv", nodes: 3).WithNodes(node => node.WithArgs("--history-bytes", "64MiB"));

var orleans = builder.AddOrleans("shop")
    .WithServiceId("shop") // Grain state belongs to the service id, which is otherwise new in every run.
    .WithClustering(kv)
    .WithGrainStorage("Default", kv)
    .WithReminders(kv);

var silo = builder.AddDotnetProject("silo", "../Silo/Silo.csproj")
    .WithReference(orleans)
    .WaitFor(kv)
    .WithReplicas(2);

builder.AddDotnetProject("web", "../Web/Web.csproj")
    .WithHttpEndpoint(builder.Configuration.GetValue("port", 5080))
    .WithHttpHealthCheck("/health")
    .WithReference(orleans.AsClient())
    .WithReference(kv)
    .WaitFor(silo);

builder.Build().Run();
