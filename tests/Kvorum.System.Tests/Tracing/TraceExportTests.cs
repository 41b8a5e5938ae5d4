using System.Security.Cryptography.X509Certificates;
using Kvorum.Commands.Serve;

namespace Kvorum.SystemTests.Tracing;

/// <summary>OpenTelemetry's variables, and collectors that do not work.</summary>
public sealed class TraceExportTests
{
    [Theory]
    [InlineData("", null)]
    [InlineData("~ENDPOINT= |~PROTOCOL=wrong|OTEL_TRACES_EXPORTER=zipkin", null)]
    [InlineData("~ENDPOINT=wrong|OTEL_SDK_DISABLED=TRUE", null)]
    [InlineData("~ENDPOINT=http://c:4317|OTEL_TRACES_EXPORTER=none", null)]
    [InlineData("OTEL_TRACES_EXPORTER=otlp", "grpc http://localhost:4317/")]
    [InlineData("~ENDPOINT=\"https://c:4317\"\r", "grpc https://c:4317/")]
    [InlineData("~ENDPOINT=c:4317|~TRACES_INSECURE=true|~INSECURE=false", "grpc http://c:4317/")]
    [InlineData("~ENDPOINT=c:4317|~INSECURE=false", "grpc https://c:4317/")]
    [InlineData("~ENDPOINT=http://c:4318", "http http://c:4318/v1/traces")]
    [InlineData("~ENDPOINT=https://me:pw@c/otlp/?t=1|~PROTOCOL=HTTP/Protobuf", "http https://c/otlp/v1/traces")]
    [InlineData("~ENDPOINT=http://a|~TRACES_ENDPOINT=http://c:4318/in", "http http://c:4318/in")]
    [InlineData("~ENDPOINT=http://c:4318|~PROTOCOL=http/json|~TRACES_PROTOCOL=grpc", "grpc http://c:4318/")]
    public void The_standard_variables_choose_the_collector(string variables, string? expected) => Assert.Equal(
        expected, Read(variables) is { } found ? $"{(found.IsHttp ? "http" : "grpc")} {found.Collector}" : null);

    [Theory]
    [InlineData("~ENDPOINT=c:4317", "~ENDPOINT: expected a URL such as http://localhost:4317, found 'c:4317'.")]
    [InlineData("~ENDPOINT=me:pw@c", "~ENDPOINT: expected a URL such as http://localhost:4317, found 'c'.")]
    [InlineData("~ENDPOINT=http://c|~PROTOCOL=json", "~PROTOCOL: expected grpc or http/protobuf, found 'json'.")]
    [InlineData("~ENDPOINT=http://c|~TIMEOUT=1,5s", "~TIMEOUT: expected 1.5s or 15s, found '1,5s'.")]
    [InlineData("~ENDPOINT=http://c|~COMPRESSION=zip", "~COMPRESSION: expected gzip or none, found 'zip'.")]
    [InlineData("~ENDPOINT=http://c|~HEADERS=Bearer pw", "~HEADERS: expected NAME=VALUE pairs, separated by commas.")]
    [InlineData("~ENDPOINT=http://c|OTEL_TRACES_EXPORTER=x", "OTEL_TRACES_EXPORTER: expected otlp or none, found 'x'.")]
    public void A_wrong_value_is_named_without_its_credentials(string variables, string message) =>
        Assert.Equal(Expand(message), Assert.Throws<FormatException>(() => Read(variables)).Message);

    [Theory]
    [Trait("Campaign", "sample")]
    [InlineData("grpc", "TRACES_")]
    [InlineData("http/protobuf", "")]
    public async Task A_node_exports_compressed_over_mutual_tls_without_a_timeout(string protocol, string signal)
    {
        using var certificates = new Server.Tests.Security.TestCertificates();
        var (server, client) = (certificates.Issue("collector"), certificates.Issue("node"));
        using var shown = X509Certificate2.CreateFromPemFile($"{server.CertificatePath}", server.KeyPath);
        await using var receiver = new OtlpReceiver(shown);
        await receiver.StartAsync();
        var variables = TracedCluster.Variables(protocol == "grpc" ? receiver.GrpcUrl : receiver.HttpUrl);
        (string Name, string? Value)[] settings =
        [
            ("PROTOCOL", protocol), ("TIMEOUT", "0"), ("COMPRESSION", "gzip"), ("CERTIFICATE", certificates.RootPath),
            ("CLIENT_CERTIFICATE", client.CertificatePath), ("CLIENT_KEY", client.KeyPath),
        ];
        Array.ForEach(settings, one => variables[$"OTEL_EXPORTER_OTLP_{signal}{one.Name}"] = $"{one.Value}");
        using var cluster = Cluster.Start(1, variables);

        await (await cluster.LeaderAsync()).PutAsync("a", "b");

        await Wait.UntilAsync("a span", Wait.Usual, () => receiver.Spans.Count > 0);
        Assert.True(receiver.WasCompressed);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_node_with_a_wrong_variable_says_so_and_serves()
    {
        using var cluster = Cluster.Start(1, TracedCluster.Variables("4317"));

        var node = await cluster.LeaderAsync();

        await node.PutAsync("a", "b");
        await LogsAsync(node, "Traces are not exported: OTEL_EXPORTER_OTLP_ENDPOINT: expected a URL");
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_node_logs_an_outage_and_then_exports_with_its_headers_and_names()
    {
        await using var receiver = new OtlpReceiver { Responds = false };
        await receiver.StartAsync();
        var variables = TracedCluster.Variables(receiver.GrpcUrl);
        variables["OTEL_EXPORTER_OTLP_TRACES_TIMEOUT"] = "1000";
        variables["OTEL_EXPORTER_OTLP_HEADERS"] = "x-api-key=open%20sesame";
        variables["OTEL_SERVICE_NAME"] = "kv";
        variables["OTEL_RESOURCE_ATTRIBUTES"] = "service.instance.id=first";
        using var cluster = Cluster.Start(1, variables);
        var node = await cluster.LeaderAsync();

        await node.PutAsync("a", "b");
        await LogsAsync(node, $"Cannot export traces to {receiver.GrpcUrl}/");
        receiver.Responds = true;
        await Wait.UntilAsync("the end of the outage", Wait.Usual, async () =>
        {
            await node.PutAsync("a", "b");
            return node.Log.Contains("/ again", StringComparison.Ordinal);
        });

        var span = receiver.Spans.First();
        Assert.Equal(("kv", "first"), (span.Tags["service.name"], span.Tags["service.instance.id"]));
        Assert.All(receiver.Requests, request => Assert.StartsWith("open sesame ", request, StringComparison.Ordinal));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_collector_that_never_responds_holds_up_neither_requests_nor_the_shutdown()
    {
        await using var receiver = new OtlpReceiver { Responds = false };
        await receiver.StartAsync();
        var variables = TracedCluster.Variables(receiver.GrpcUrl);
        variables["OTEL_EXPORTER_OTLP_TIMEOUT"] = variables["OTEL_BSP_EXPORT_TIMEOUT"] = "3600000";
        variables["OTEL_BSP_MAX_QUEUE_SIZE"] = "8";
        using var cluster = Cluster.Start(1, variables);
        var node = await cluster.LeaderAsync();
        await node.PutAsync("a", "b");
        await Wait.UntilAsync("an export", Wait.Usual, () => receiver.Requests.Count > 0);

        await Task.WhenAll(Enumerable.Range(0, 20).Select(n => node.PutAsync($"{n}", "b")));

        Assert.Equal(0, await node.StopAsync());
    }

    private static Task LogsAsync(ClusterNode node, string text) =>
        Wait.UntilAsync($"'{text}' in the log", Wait.Usual, () => node.Log.Contains(text, StringComparison.Ordinal));

    private static string Expand(string text) => text.Replace("~", "OTEL_EXPORTER_OTLP_", StringComparison.Ordinal);

    private static TraceSettings? Read(string variables) => TraceSettings.Read(
        Expand(variables).Split('|', StringSplitOptions.RemoveEmptyEntries).Select(variable => variable.Split('=', 2))
            .ToDictionary(variable => variable[0], variable => variable[1]).GetValueOrDefault);
}
