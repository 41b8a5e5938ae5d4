using System.Diagnostics;
using System.Security.Cryptography;
using Kvorum.Server.Settings;
using Kvorum.Server.Tracing;
using Microsoft.Extensions.Logging;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace Kvorum.Commands.Serve;

/// <summary>
/// Exports a node's trace spans over OTLP. Requests never wait for the export: their spans go into the SDK's bounded
/// queue, which drops spans when it is full.
/// </summary>
internal sealed class TraceExport : IDisposable
{
    /// <summary>The longest time that flushing spans may delay a shutdown.</summary>
    private const int FlushMillisecondsMax = 1_000;

    private readonly TracerProvider _provider;

    private TraceExport(TraceSettings settings, string node, ILogger log)
    {
        var options = new OtlpExporterOptions
        {
            Endpoint = settings.Endpoint,
            Protocol = settings.IsHttp ? OtlpExportProtocol.HttpProtobuf : OtlpExportProtocol.Grpc,
            Headers = settings.Headers,
            Compression = settings.IsCompressed ? OtlpExportCompression.GZip : OtlpExportCompression.None,
        };
        options.TimeoutMilliseconds = settings.TimeoutMilliseconds ?? options.TimeoutMilliseconds;
        options.HttpClientFactory = () => new HttpClient(new SocketsHttpHandler { SslOptions = settings.Tls })
        {
            Timeout = TimeSpan.FromMilliseconds(options.TimeoutMilliseconds),
        };
        var batches = new BatchExportActivityProcessorOptions(); // Reads OTEL_BSP_*.
        _provider = Sdk.CreateTracerProviderBuilder()
            .AddSource(Spans.SourceName)
            .SetResourceBuilder(ResourceBuilder.CreateEmpty()
                .AddService("kvorum", serviceVersion: ServerVersion.Text, serviceInstanceId: node)
                .AddTelemetrySdk()
                .AddEnvironmentVariableDetector())
            .AddProcessor(new BatchActivityExportProcessor(
                new LoggingExporter(options, settings.Collector, log), batches.MaxQueueSize,
                batches.ScheduledDelayMilliseconds, batches.ExporterTimeoutMilliseconds,
                Math.Min(batches.MaxExportBatchSize, batches.MaxQueueSize)))
            .Build();
    }

    /// <summary>
    /// Starts the exporter if one is configured. An invalid OTEL_* variable only causes a warning, because these are
    /// often set machine-wide and must not stop a node.
    /// </summary>
    /// <returns>Null if nothing is exported; the SDK is not loaded then.</returns>
    public static IDisposable? Start(string node, ILogger log)
    {
        try
        {
            if (TraceSettings.Read(Environment.GetEnvironmentVariable) is not { } settings)
            {
                return null;
            }

            var export = new TraceExport(settings, node, log);
            log.ExportingTraces(settings.Collector, settings.IsHttp ? "http/protobuf" : "grpc");
            return export;
        }
        catch (FormatException e)
        {
            log.TracesNotExported(e.Message);
        }
        catch (Exception e) when (e is ArgumentException or IOException or InvalidOperationException
            or UnauthorizedAccessException or CryptographicException)
        {
            log.TracesNotExported($"check OTEL_EXPORTER_OTLP_* and OTEL_BSP_*: {e.Message}");
        }

        return null;
    }

    public void Dispose()
    {
        _provider.Shutdown(FlushMillisecondsMax);
        _provider.Dispose();
    }

    /// <summary>Logs when exports start and stop failing, which the SDK does not report.</summary>
    private sealed class LoggingExporter(OtlpExporterOptions options, string collector, ILogger log)
        : OtlpTraceExporter(options)
    {
        private ExportResult _last = ExportResult.Success;

        public override ExportResult Export(in Batch<Activity> activityBatch)
        {
            var result = base.Export(activityBatch);
            if (result != _last && result is ExportResult.Success)
            {
                log.TraceExportResumed(collector);
            }
            else if (result != _last)
            {
                log.TraceExportFailed(collector);
            }

            _last = result;
            return result;
        }
    }
}
