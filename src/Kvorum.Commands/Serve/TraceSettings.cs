using System.Net.Security;
using Kvorum.Client;
using Kvorum.Protocol.Units;
using Kvorum.Server.Input;

namespace Kvorum.Commands.Serve;

/// <summary>
/// Reads the trace export settings from the standard OTEL_* variables. This is not left to the OpenTelemetry SDK, which
/// would ignore an invalid value and export to localhost, and does not read the OTEL_EXPORTER_OTLP_TRACES_* variables.
/// </summary>
/// <param name="Endpoint">The collector's URL, which for HTTP includes the path.</param>
internal sealed record TraceSettings(Uri Endpoint, bool IsHttp, string? Headers, int? TimeoutMilliseconds)
{
    private const string Exporter = "OTEL_TRACES_EXPORTER";
    private const string General = "OTEL_EXPORTER_OTLP_";
    private const string ForTraces = "OTEL_EXPORTER_OTLP_TRACES_";
    private const int GrpcPort = 4317;
    private const int HttpPort = 4318;

    public bool IsCompressed { get; private init; }

    public SslClientAuthenticationOptions Tls { get; private init; } = new();

    /// <summary>The endpoint without credentials or a query, for the log.</summary>
    public string Collector => Endpoint.GetComponents(
        UriComponents.SchemeAndServer | UriComponents.Path, UriFormat.UriEscaped);

    /// <returns>Null if traces are not to be exported.</returns>
    /// <exception cref="FormatException">A value is invalid; the message names its variable.</exception>
    /// <exception cref="ArgumentException">
    /// A certificate or key file is invalid; the message names its variable.
    /// </exception>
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

        var url = endpoint is null ? null : UrlOf(WithScheme(endpoint.Value, Find("INSECURE")?.Text));
        var isHttp = Find("PROTOCOL") is { } protocol ? IsHttpProtocol(protocol) : url?.Port == HttpPort;
        var complete = new UriBuilder(url ?? new Uri($"http://localhost:{(isHttp ? HttpPort : GrpcPort)}"));
        if (isHttp && endpoint?.Name != ForTraces + "ENDPOINT")
        {
            complete.Path = complete.Path.TrimEnd('/') + "/v1/traces";
        }

        return new TraceSettings(
            complete.Uri, isHttp, Find("HEADERS") is { } headers ? HeadersOf(headers) : null,
            Find("TIMEOUT") is { } timeout ? MillisecondsOf(timeout) : null)
        {
            IsCompressed = Find("COMPRESSION") is { } compression && IsGzip(compression),
            Tls = complete.Scheme == Uri.UriSchemeHttps
                ? KvorumTls.Read(File("CERTIFICATE"), File("CLIENT_CERTIFICATE"), File("CLIENT_KEY"))
                : new(),
        };

        (string Name, string? Path) File(string setting) => (Find(setting)?.Name ?? setting, Find(setting)?.Text);

        string? Value(string name) => UserInputText.Clean(environment(name) ?? "") is [_, ..] text ? text : null;

        (string Name, string Text)? Find(string setting) =>
            Value(ForTraces + setting) is { } specific ? (ForTraces + setting, specific)
            : Value(General + setting) is { } general ? (General + setting, general)
            : null;
    }

    /// <summary>
    /// Adds http or https according to the INSECURE variable, unless the endpoint already has a scheme.
    /// </summary>
    private static (string Name, string Text) WithScheme((string Name, string Text) endpoint, string? insecure) =>
        insecure is null
            ? endpoint
            : (endpoint.Name, UserInputText.WithScheme(endpoint.Text, !(bool.TryParse(insecure, out var on) && on)));

    private static bool IsGzip((string Name, string Text) variable) => variable.Text.ToLowerInvariant() switch
    {
        "none" => false,
        "gzip" => true,
        _ => throw Wrong(variable, "gzip or none"),
    };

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

    /// <summary>Validates the headers. The error does not quote them, because they hold credentials.</summary>
    private static string HeadersOf((string Name, string Text) variable) =>
        variable.Text.Split(',').All(header => header.IndexOf('=', StringComparison.Ordinal) > 0)
            ? variable.Text
            : throw new FormatException($"{variable.Name}: expected NAME=VALUE pairs, separated by commas.");

    /// <summary>Parses a timeout. As the OpenTelemetry specification says, 0 means no limit.</summary>
    private static int MillisecondsOf((string Name, string Text) variable)
    {
        try
        {
            return Quantity.Milliseconds(variable.Text, bareUnit: 1, int.MaxValue) switch
            {
                0 or > int.MaxValue => int.MaxValue,
                > 0 and var milliseconds => (int)Math.Ceiling(milliseconds),
                _ => throw new FormatException("milliseconds, a duration such as 5s, or 0 for no limit"),
            };
        }
        catch (FormatException e)
        {
            throw Wrong(variable, e.Message);
        }
    }

    private static FormatException Wrong((string Name, string Text) variable, string expected) =>
        new($"{variable.Name}: expected {expected}, found {UserInputText.Quote(variable.Text)}.");
}
