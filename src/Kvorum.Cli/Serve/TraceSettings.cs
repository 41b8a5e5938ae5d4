using System.Globalization;
using Kvorum.Server;

namespace Kvorum.Cli.Serve;

/// <summary>
/// Where a node exports traces, from OpenTelemetry's standard variables. The SDK would ignore a wrong value and export
/// to localhost, and its exporter for traces alone does not read the variables for traces alone.
/// </summary>
/// <param name="Endpoint">For HTTP, with the path.</param>
internal sealed record TraceSettings(Uri Endpoint, bool IsHttp, string? Headers, int? TimeoutMilliseconds)
{
    private const string Exporter = "OTEL_TRACES_EXPORTER";
    private const string General = "OTEL_EXPORTER_OTLP_";
    private const string ForTraces = "OTEL_EXPORTER_OTLP_TRACES_";
    private const int GrpcPort = 4317;
    private const int HttpPort = 4318;

    /// <summary>The endpoint without credentials or a query, for the log.</summary>
    public string Collector => Endpoint.GetComponents(
        UriComponents.SchemeAndServer | UriComponents.Path, UriFormat.UriEscaped);

    /// <returns>Null if traces are not to be exported.</returns>
    /// <exception cref="FormatException">A value is wrong; the message names its variable.</exception>
    public static TraceSettings? Read(Func<string, string?> environment)
    {
        var exporters = Value(Exporter)?.ToLowerInvariant().Split(',', StringSplitOptions.TrimEntries);
        var endpoint = Find("ENDPOINT");
        if (Value("OTEL_SDK_DISABLED")?.ToLowerInvariant() is "true" || exporters is ["none"]
            || (endpoint is null && exporters?.Contains("otlp") != true))
        {
            return null;
        }

        if (exporters?.Contains("otlp") == false)
        {
            throw Wrong((Exporter, string.Join(',', exporters)), "otlp or none");
        }

        var url = endpoint is null ? null : UrlOf(endpoint.Value);
        var isHttp = Find("PROTOCOL") is { } protocol ? IsHttpProtocol(protocol) : url?.Port == HttpPort;
        var complete = new UriBuilder(url ?? new Uri($"http://localhost:{(isHttp ? HttpPort : GrpcPort)}"));
        if (isHttp && endpoint?.Name != ForTraces + "ENDPOINT")
        {
            complete.Path = complete.Path.TrimEnd('/') + "/v1/traces";
        }

        return new TraceSettings(
            complete.Uri, isHttp, Find("HEADERS") is { } headers ? HeadersOf(headers) : null,
            Find("TIMEOUT") is { } timeout ? MillisecondsOf(timeout) : null);

        string? Value(string name) => TypedText.Clean(environment(name) ?? "") is [_, ..] text ? text : null;

        (string Name, string Text)? Find(string setting) =>
            Value(ForTraces + setting) is { } specific ? (ForTraces + setting, specific)
            : Value(General + setting) is { } general ? (General + setting, general)
            : null;
    }

    private static Uri UrlOf((string Name, string Text) variable) =>
        Uri.TryCreate(variable.Text, UriKind.Absolute, out var url) && url.Scheme is "http" or "https"
            ? url
            : throw Wrong(
                variable with { Text = variable.Text[(variable.Text.LastIndexOf('@') + 1)..].Split('?')[0] },
                $"a URL such as http://localhost:{GrpcPort}");

    private static bool IsHttpProtocol((string Name, string Text) variable) => variable.Text.ToLowerInvariant() switch
    {
        "grpc" => false,
        "http/protobuf" => true,
        _ => throw Wrong(variable, "grpc or http/protobuf"),
    };

    /// <summary>Headers hold credentials, so the message does not quote them.</summary>
    private static string HeadersOf((string Name, string Text) variable) =>
        variable.Text.Split(',').All(header => header.IndexOf('=', StringComparison.Ordinal) > 0)
            ? variable.Text
            : throw new FormatException($"{variable.Name}: expected NAME=VALUE pairs, separated by commas.");

    private static int MillisecondsOf((string Name, string Text) variable) =>
        int.TryParse(variable.Text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number > 0
            ? number
            : throw Wrong(variable, "a positive number of milliseconds");

    private static FormatException Wrong((string Name, string Text) variable, string expected) =>
        new($"{variable.Name}: expected {expected}, found {TypedText.Quote(variable.Text)}.");
}
