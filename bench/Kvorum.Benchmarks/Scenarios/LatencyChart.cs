using System.Text;

namespace Kvorum.Benchmarks;

/// <summary>Latency against throughput as an SVG image, with a line per store. A point is a median of rounds.</summary>
internal sealed class LatencyChart
{
    private const int RateStep = 5_000;

    private readonly List<(string Store, int Callers, Result Result)> _runs = [];

    public void Add(string store, int callers, Result result) => _runs.Add((store, callers, result));

    public override string ToString()
    {
        var rateMax = Math.Ceiling(_runs.Max(run => run.Result.Rate) / RateStep) * RateStep;
        var svg = new StringBuilder("""
        <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 720 380" font-family="sans-serif" font-size="13">
        <rect width="720" height="380" fill="#fff"/><text x="330" y="372">puts per second</text>
        <text x="70" y="18">Put latency: median (solid, with the number of callers) and 99th percentile (dashed)</text>

        """);
        foreach (var millis in (int[])[1, 10, 100])
        {
            svg.Append($"<path d='M70 {Y(millis * 1e3)}H690' stroke='#ddd'/>");
            svg.AppendLine($"<text x='62' y='{Y(millis * 1e3) + 4}' text-anchor='end'>{millis} ms</text>");
        }

        for (var rate = 0; rate <= rateMax; rate += RateStep)
        {
            svg.Append($"<path d='M{X(rate)} 30V335' stroke='#ddd'/>");
            svg.AppendLine($"<text x='{X(rate)}' y='352' text-anchor='middle'>{rate:N0}</text>");
        }

        foreach (var store in _runs.GroupBy(run => run.Store))
        {
            var (colour, legend) = store.Key == Programs.Etcd ? ("#b3541e", 320) : ("#0b62a4", 300);
            var line = store.GroupBy(run => run.Callers, run => run.Result).OrderBy(at => at.Key).Select(point => (
                Callers: point.Key,
                X: X(point.Select(result => result.Rate).Median()),
                Median: Y(point.Select(result => result.Median).Median()),
                P99: Y(point.Select(result => result.P99).Median()))).ToArray();
            svg.Append($"<g fill='{colour}'>");
            svg.AppendLine($"<text x='620' y='{legend}' font-weight='bold'>{store.Key}</text>");
            var pen = $"<polyline fill='none' stroke='{colour}' stroke-width='2'";
            svg.AppendLine($"{pen} points='{string.Join(' ', line.Select(at => $"{at.X},{at.Median}"))}'/>");
            svg.Append($"{pen} stroke-dasharray='4' ");
            svg.Append($"points='{string.Join(' ', line.Select(at => $"{at.X},{at.P99}"))}'/>");
            svg.AppendJoin("", line.Select(at => $"\n<circle cx='{at.X}' cy='{at.Median}' r='3'/>"
                + $"<text x='{at.X + 5}' y='{at.Median + 14}'>{at.Callers}</text>"));
            svg.AppendLine("</g>");
        }

        return $"{svg}</svg>\n";

        int X(double rate) => (int)(70 + (620 * rate / rateMax));

        static int Y(double micros) => (int)(335 - (100 * Math.Log10(micros / 300)));
    }
}
