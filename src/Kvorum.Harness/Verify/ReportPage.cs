using System.Net;

namespace Kvorum.Harness.Verify;

/// <summary>The report: one HTML file with inline SVG and no scripts.</summary>
internal sealed class ReportPage(VerifySettings settings, RunStatistics statistics)
{
    private const int Width = 1000;
    private const int Height = 120;
    private const int LaneHeight = 15;

    private readonly double _seconds = statistics.Elapsed.TotalSeconds;

    public string Render(string result, bool hasPassed)
    {
        Plot[] resources = [statistics.Memory, statistics.Disk, statistics.Files];
        var lanes = statistics.Rounds.GroupBy(round => round.Fault).OrderBy(lane => lane.Key).ToList();
        return $$"""
            <!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
            <title>Kvorum cluster verification</title>
            <style>
            :root { color-scheme: light dark; font: 15px/1.4 system-ui, sans-serif }
            body { max-width: 75rem; margin: 2rem auto; padding: 0 1rem; overflow-wrap: anywhere }
            h2 { font-size: 1rem; margin: 1rem 0 0 } h2 span { font-weight: normal; margin-left: 1em }
            #result { border-left: 6px solid {{(hasPassed ? "#2a8" : "#d33")}}; padding: .5em 1em; background: #8882;
              white-space: pre-wrap }
            table { display: inline-table; border-collapse: collapse; margin: 0 3rem 1rem 0 }
            td, th { text-align: right; padding: .1em .7em; border-bottom: 1px solid #8884 }
            tr > :first-child { text-align: left; padding-left: 0 }
            text { fill: currentColor; font-size: 12px; text-anchor: end } .time { text-anchor: middle }
            path { stroke: #8884 } rect { fill: #8882 } .lane rect { fill: #789 } .lane .unverified { fill: #d33 }
            polyline { fill: none; stroke: currentColor; stroke-width: 1.3 }
            .s0 { color: #27c } .s1 { color: #d70 } .s2 { color: #2a8 } .s3 { color: #b6b }
            </style>
            <h1>Kvorum cluster verification</h1>
            <p id="result">{{WebUtility.HtmlEncode(result)}}</p>
            <p><code>{{WebUtility.HtmlEncode(settings.CommandLine)}}</code></p>
            <table><tr><th>Verified<th>Count<th>Required
            {{Join(Coverage.Of(settings), (item, _) => $"<tr><td>{item.Name}<td>{statistics[item]:N0}<td>{item.Min}")}}
            </table>
            <table><tr><th>Peak of any node, by quarter of the run<th>1<th>2<th>3<th>4
            {{Join(resources, (plot, _) => Peaks(plot))}}
            </table>
            <h2>Faults<span>from injection until every node serves again; red rounds are not verified</span></h2>
            {{Svg("Faults", lanes.Count * LaneHeight, Join(lanes, Lane))}}
            {{Join([statistics.Latency, statistics.Throughput, .. resources], (plot, _) => Chart(plot))}}
            </html>
            """;
    }

    private static string Join<T>(IEnumerable<T> items, Func<T, int, string> render) =>
        string.Join('\n', items.Select(render));

    private static string Label(double y, string text) =>
        $"<text x='-8' y='{y + 4:F0}'>{text}</text><path d='M0 {y:F0}H{Width}'/>";

    private double X(double second) => Math.Round(second / _seconds * Width, 1);

    private string Peaks(Plot plot)
    {
        var quarters = plot.Series.Where(series => series.Key != "verifier").SelectMany(series => series.Value)
            .ToLookup(point => (int)(point.Second * 4 / _seconds), point => (double?)point.Value);
        return $"<tr><td>{plot.Title}{Join(Enumerable.Range(0, 4), (i, _) => $"<td>{quarters[i].Max():N0}")}";
    }

    private string Lane(IGrouping<string, Round> lane, int row) =>
        Label((row + 0.4) * LaneHeight, $"{lane.Key} ({lane.Count()})")
        + $"<g class='lane'>{Bands(lane, row * LaneHeight, LaneHeight - 3)}</g>";

    private string Bands(IEnumerable<Round> rounds, int y, int height) => Join(rounds, (round, _) =>
    {
        var seconds = (round.End?.TotalSeconds ?? _seconds) - round.Start.TotalSeconds;
        return $"<rect x='{X(round.Start.TotalSeconds)}' y='{y}' width='{Math.Max(X(seconds), 0.3)}' height='{height}'"
            + $"{(round.IsVerified ? "" : " class='unverified'")}><title>{round.Fault}, {seconds:F1} s</title></rect>";
    });

    private string Chart(Plot plot)
    {
        var peak = plot.Series.Values.SelectMany(points => points, (_, point) => point.Value).Append(4).Max();
        var unit = Math.Pow(10, Math.Floor(Math.Log10(peak / 4)));
        var step = Math.Ceiling(peak / 4 / unit) * unit;
        var ticks = plot.IsLogarithmic
            ? Enumerable.Range(0, 2 + (int)Math.Log10(peak)).Select(i => Math.Pow(10, i)).ToArray()
            : [0, step, 2 * step, 3 * step, 4 * step];
        var lines = Join(plot.Series.Values, (points, i) =>
            $"<polyline class='s{i}' points='{Join(points, (at, _) => $"{X(at.Second)},{Y(at.Value):F1}")}'/>");
        var grid = Join(ticks, (tick, _) => Label(Y(tick), $"{tick:N0}"));
        return $"<h2>{plot.Title}{Join(plot.Series.Keys, (name, i) => $"<span class='s{i}'>■ {name}</span>")}</h2>"
            + Svg(plot.Title, Height, Bands(statistics.Rounds, 0, Height) + grid + lines);

        double Y(double value) =>
            Height * (1 - (plot.IsLogarithmic ? Math.Log(Math.Max(value, 1), ticks[^1]) : value / ticks[^1]));
    }

    private string Svg(string title, int height, string content) =>
        $"<svg role='img' aria-label='{title}' viewBox='-125 -10 {Width + 155} {height + 32}'>{content}"
        + Join(Enumerable.Range(0, 9).Select(i => TimeSpan.FromSeconds(_seconds * i / 8)), (time, _) =>
            $@"<text class='time' x='{X(time.TotalSeconds)}' y='{height + 18}'>{time:h\:mm\:ss}</text>")
        + "</svg>";
}
