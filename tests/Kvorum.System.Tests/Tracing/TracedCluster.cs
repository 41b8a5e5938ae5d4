using System.Diagnostics;
using OpenTelemetry;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace Kvorum.SystemTests.Tracing;

/// <summary>Three node processes and this process, all exporting to one receiver; n2 does so over HTTP.</summary>
public sealed class TracedCluster : IAsyncLifetime
{
    private static readonly ActivitySource Source = new("Shop");

    private TracerProvider? _provider;

    public OtlpReceiver Receiver { get; } = new();

    /// <summary>The long election timeout keeps the leader on a busy machine.</summary>
    public Cluster Cluster { get; } = new(3, dataDirOf: null, ["--election-timeout", "3000"]);

    public static Dictionary<string, string> Variables(string endpoint) => new()
    {
        ["OTEL_EXPORTER_OTLP_ENDPOINT"] = endpoint,
        ["OTEL_BSP_SCHEDULE_DELAY"] = "20",
        ["no_proxy"] = "127.0.0.1",
    };

    /// <summary>The application's own span; returns its trace id.</summary>
    public static async Task<string> TraceAsync(Func<Task> work)
    {
        using var span = Source.StartActivity("checkout");
        Assert.NotNull(span);
        await work();
        return span.TraceId.ToHexString();
    }

    public async ValueTask InitializeAsync()
    {
        if (!OperatingSystem.IsLinux())
        {
            return; // Every test is skipped.
        }

        await Receiver.StartAsync();
        foreach (var node in Cluster.Nodes)
        {
            node.Environment = Variables(node.Name == "n2" ? Receiver.HttpUrl : Receiver.GrpcUrl);
            node.Environment["OTEL_EXPORTER_OTLP_PROTOCOL"] = node.Name == "n2" ? "http/protobuf" : "";
            node.Start();
        }

        _provider = Sdk.CreateTracerProviderBuilder()
            .AddSource("Shop", "Kvorum.*")
            .SetSampler(new ParentBasedSampler(new OwnTraces()))
            .ConfigureResource(resource => resource.AddService("shop"))
            .AddOtlpExporter(options =>
            {
                options.Endpoint = new Uri(Receiver.GrpcUrl);
                options.Protocol = OpenTelemetry.Exporter.OtlpExportProtocol.Grpc;
                options.HttpClientFactory = () => new HttpClient(new SocketsHttpHandler { UseProxy = false });
                options.BatchExportProcessorOptions.ScheduledDelayMilliseconds = 20;
            })
            .Build();
        await Cluster.LeaderAsync();
    }

    public async ValueTask DisposeAsync()
    {
        _provider?.Dispose();
        Cluster.Dispose();
        await Receiver.DisposeAsync();
    }

    /// <summary>Other tests run in this process, and their calls could fill the export queue.</summary>
    private sealed class OwnTraces : Sampler
    {
        public override SamplingResult ShouldSample(in SamplingParameters samplingParameters) =>
            new(samplingParameters.Name is "checkout" or "LeaseKeepAlive");
    }
}
