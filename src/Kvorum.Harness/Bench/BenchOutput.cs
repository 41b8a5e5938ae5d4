using System.Globalization;
using System.Text;
using System.Text.Json;
using Kvorum.Commands;

namespace Kvorum.Harness.Bench;

/// <summary>Collects benchmark results, and prints them as tables or as one JSON document.</summary>
internal sealed class BenchOutput(string format, string where)
{
    private const int BarMax = 50;

    /// <summary>The columns of the result table. A column without any values is omitted.</summary>
    private static readonly (string Heading, Func<LoadReport, string?> Cell)[] Columns =
    [
        ("OP", report => NameOf(report.Operation)),
        ("CLIENTS", report => Number(report.Clients, "N0")),
        ("CALLS/S", report => Number(report.CallsPerSecond, "N0")),
        ("P50", report => Duration(report.Latencies.Quantile(0.5))),
        ("P90", report => Duration(report.Latencies.Quantile(0.9))),
        ("P99", report => Duration(report.Latencies.Quantile(0.99))),
        ("P99.9", report => Duration(report.Latencies.Quantile(0.999))),
        ("MAX", report => Duration(report.Latencies.Max)),
        ("SERVER CPU/CALL", report => report.ServerCpuMicrosecondsPerCall is { } cpu
            ? $"{Number(cpu, "F2")} µs"
            : null),
        ("CPU/CALL", report => $"{Number(report.CpuMicrosecondsPerCall, "F2")} µs"),
        ("GC TOTAL", report => Duration(report.CollectorPauseTotal)),
        ("GC MAX", report => Duration(report.CollectorPauseMax)),
        ("BYTES/CALL", report => Number(report.AllocatedBytesPerCall, "N0")),
        ("CALLS/SYNC", report => report.Syncs is > 0 and var syncs
            ? Number((double)report.Calls * LocalCluster.Nodes / syncs, "F1")
            : null),
        ("SYNC", report => report.Syncs is > 0 and var syncs
            ? Duration(report.SyncTotal.GetValueOrDefault() / syncs)
            : null),
        ("FAILED", report => Number(report.Failures.Values.Sum(), "N0")),
    ];

    private readonly List<LoadReport> _reports = [];
    private StartUpReport? _startUp;

    public void Begin()
    {
        if (format == OutputFormat.Table)
        {
            Console.WriteLine(Machine.Describe());
            Console.WriteLine(where);
            Console.WriteLine();
        }
    }

    /// <summary>Writes a progress message to stderr, apart from the results.</summary>
    public static void Progress(string text) => Console.Error.WriteLine(text);

    public void Add(LoadReport report) => _reports.Add(report);

    public void Add(StartUpReport report) => _startUp = report;

    /// <exception cref="CommandFailedException">A measurement has no result.</exception>
    public void End()
    {
        Print();
        if (_reports.Exists(report => report is { Calls: 0, Failures.Count: 0 }))
        {
            throw new CommandFailedException(
                ExitCode.Failed, "No call ended during a measurement. Raise --seconds, or lower --clients.");
        }
    }

    private void Print()
    {
        if (format != OutputFormat.Table)
        {
            OutputFormat.Print(format, Json());
            return;
        }

        if (_reports.Count > 0)
        {
            PrintLoad();
        }

        if (_startUp is { } startUp)
        {
            PrintStartUp(startUp);
        }
    }

    private void PrintLoad()
    {
        var columns = Columns.Where(column => _reports.Any(report => column.Cell(report) is not null)).ToArray();
        PrintAligned(
        [
            [.. columns.Select(column => column.Heading)],
            .. _reports.Select(report => columns.Select(column => column.Cell(report) ?? "-").ToArray()),
        ]);
        foreach (var report in _reports)
        {
            foreach (var (kind, count) in report.Failures)
            {
                Console.WriteLine($"{NameOf(report.Operation)}, {report.Clients} clients: {count} failed: {kind}");
            }
        }

        _reports.ForEach(PrintHistogram);
    }

    private static void PrintHistogram(LoadReport report)
    {
        var octaves = report.Latencies.ByOctave();
        if (octaves.Count == 0)
        {
            return;
        }

        Console.WriteLine();
        Console.WriteLine($"{NameOf(report.Operation)}, {Number(report.Clients, "N0")} clients, by latency:");
        var most = octaves.Max(octave => octave.Count);
        PrintAligned(
        [
            .. octaves.Select(octave => (string[])
            [
                $"< {Duration(octave.Below)}",
                Number(octave.Count, "N0"),
                $"{Number(100.0 * octave.Count / report.Calls, "F2")} %",
                new string('#', (int)(octave.Count * BarMax / most)).PadRight(BarMax),
            ]),
        ]);
    }

    /// <summary>Prints right-aligned columns without wrapping, so that numbers are easy to compare.</summary>
    private static void PrintAligned(IReadOnlyList<string[]> rows)
    {
        var widths = Enumerable.Range(0, rows[0].Length).Select(i => rows.Max(row => row[i].Length)).ToArray();
        foreach (var row in rows)
        {
            Console.WriteLine(string.Join("  ", row.Select((cell, i) => cell.PadLeft(widths[i]))).TrimEnd());
        }
    }

    private static void PrintStartUp(StartUpReport report)
    {
        PrintLine("keys", $"{Number(report.Keys, "N0")} of 16 + {report.ValueBytes} bytes");
        PrintLine("fill", Duration(report.Fill));
        PrintLine("heap per key", $"{Number(report.HeapBytesPerKey, "F1")} bytes of overhead, mean of 3 nodes");
        PrintLine("engine per key", $"{Number(report.EngineBytesPerKey, "F1")} bytes of overhead, self-reported");
        PrintLine("start until ready", $"{Duration(report.Start)} (same process, code already compiled)");
        PrintLine("applied index", Number(report.AppliedIndex, "N0"));
        PrintLine("log on disk", $"{Number(report.WalBytes, "N0")} bytes");
    }

    private static void PrintLine(string what, string figure) => Console.WriteLine($"{what,-18} {figure}");

    private string Json()
    {
        using var buffer = new MemoryStream();
        using (var json = new Utf8JsonWriter(buffer, new JsonWriterOptions { Indented = true }))
        {
            json.WriteStartObject();
            json.WriteString("machine", Machine.Describe());
            json.WriteString("where", where);
            json.WriteStartArray("load");
            _reports.ForEach(report => Write(json, report));
            json.WriteEndArray();
            if (_startUp is { } startUp)
            {
                Write(json, startUp);
            }

            json.WriteEndObject();
        }

        return Encoding.UTF8.GetString(buffer.ToArray());
    }

    private static void Write(Utf8JsonWriter json, LoadReport report)
    {
        json.WriteStartObject();
        json.WriteString("op", NameOf(report.Operation));
        json.WriteNumber("clients", report.Clients);
        json.WriteNumber("seconds", Math.Round(report.Seconds, 3));
        json.WriteNumber("calls", report.Calls);
        json.WriteNumber("calls_per_second", Math.Round(report.CallsPerSecond, 1));
        json.WriteNumber("p50_us", report.Latencies.Quantile(0.5).TotalMicroseconds);
        json.WriteNumber("p90_us", report.Latencies.Quantile(0.9).TotalMicroseconds);
        json.WriteNumber("p99_us", report.Latencies.Quantile(0.99).TotalMicroseconds);
        json.WriteNumber("p999_us", report.Latencies.Quantile(0.999).TotalMicroseconds);
        json.WriteNumber("max_us", report.Latencies.Max.TotalMicroseconds);
        json.WriteNumber("cpu_us_per_call", Math.Round(report.CpuMicrosecondsPerCall, 3));
        if (report.ServerCpuMicrosecondsPerCall is { } serverCpu)
        {
            json.WriteNumber("server_cpu_us_per_call", Math.Round(serverCpu, 3));
        }

        json.WriteNumber("gc_pause_total_ms", report.CollectorPauseTotal.TotalMilliseconds);
        json.WriteNumber("gc_pause_max_ms", report.CollectorPauseMax.TotalMilliseconds);
        json.WriteNumber("gc_collections", report.Collections);
        json.WriteNumber("allocated_bytes_per_call", Math.Round(report.AllocatedBytesPerCall, 1));
        if (report.Syncs is { } syncs)
        {
            json.WriteNumber("syncs", syncs);
            json.WriteNumber("sync_total_ms", report.SyncTotal.GetValueOrDefault().TotalMilliseconds);
        }

        json.WriteStartObject("failures");
        foreach (var (kind, count) in report.Failures)
        {
            json.WriteNumber(kind, count);
        }

        json.WriteEndObject();
        json.WriteStartArray("latencies");
        foreach (var (below, count) in report.Latencies.ByOctave())
        {
            json.WriteStartObject();
            json.WriteNumber("below_us", below.TotalMicroseconds);
            json.WriteNumber("count", count);
            json.WriteEndObject();
        }

        json.WriteEndArray();
        json.WriteEndObject();
    }

    private static void Write(Utf8JsonWriter json, StartUpReport report)
    {
        json.WriteStartObject("start_up");
        json.WriteNumber("keys", report.Keys);
        json.WriteNumber("value_bytes", report.ValueBytes);
        json.WriteNumber("fill_ms", report.Fill.TotalMilliseconds);
        json.WriteNumber("heap_bytes_per_key_above_payload", Math.Round(report.HeapBytesPerKey, 1));
        json.WriteNumber("engine_bytes_per_key_above_payload", Math.Round(report.EngineBytesPerKey, 1));
        json.WriteNumber("start_ms", report.Start.TotalMilliseconds);
        json.WriteNumber("applied_index", report.AppliedIndex);
        json.WriteNumber("wal_bytes", report.WalBytes);
        json.WriteEndObject();
    }

    private static string NameOf(LoadOperation operation) => operation is LoadOperation.RangeLocal
        ? "range-local"
        : operation.ToString().ToLowerInvariant();

    private static string Number<T>(T number, string format)
        where T : IFormattable => number.ToString(format, CultureInfo.InvariantCulture);

    private static string Duration(TimeSpan duration) => duration.TotalMilliseconds switch
    {
        < 1 => $"{Number(duration.TotalMicroseconds, "F0")} µs",
        < 1000 => $"{Number(duration.TotalMilliseconds, "F2")} ms",
        _ => $"{Number(duration.TotalSeconds, "F2")} s",
    };
}
