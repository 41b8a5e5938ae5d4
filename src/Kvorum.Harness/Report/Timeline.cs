using System.Globalization;
using System.Net;
using System.Text;

namespace Kvorum.Harness.Report;

/// <summary>
/// Draws an experiment as an SVG chart, with a lane for each node's role and term, a band for each partition and a
/// marker for each write. Markers differ in shape as well as colour.
/// </summary>
internal sealed class Timeline
{
    private const double Left = 92;
    private const double Right = 940;
    private const double Top = 52;
    private const double LaneHeight = 46;
    private const double BarHeight = 18;
    private const double MarksTop = 23;
    private const double LetterWidth = 6.6;

    private const string Style = """
        <style>
        text { font: 12px system-ui, sans-serif; fill: #1f2933 }
        .page { fill: #ffffff } .small { font-size: 11px; fill: #52606d } .name { font-weight: 600 }
        .axis, .deed { stroke: #9aa5b1; stroke-width: 1 } .deed { stroke-dasharray: 3 3 }
        .leader { fill: #1f5fbf } .follower { fill: #c5d9f2 } .candidate { fill: #f0b429 } .onleader { fill: #ffffff }
        .stopped, .unreachable { fill: none; stroke: #9aa5b1; stroke-width: 1 } .unreachable { stroke-dasharray: 2 3 }
        .split { fill: #8a63d2; fill-opacity: .13 } .splitline { stroke: #8a63d2; stroke-width: 1.5 }
        .acknowledged { stroke: #0b8457; stroke-width: 1.6; fill: none }
        .refused { stroke: #c4314b; stroke-width: 1.4; fill: none }
        .unknown { stroke: #b7791f; stroke-width: 1.3; fill: none }
        @media (prefers-color-scheme: dark) {
          text { fill: #e4e7eb } .page { fill: #161b22 } .small { fill: #9aa5b1 }
          .leader { fill: #6ea8fe } .follower { fill: #2b4466 } .onleader { fill: #10151c }
          .split { fill: #b794f4; fill-opacity: .18 } .splitline { stroke: #b794f4 }
          .acknowledged { stroke: #3ddc97 } .refused { stroke: #ff7b8f } .unknown { stroke: #f0b429 }
        }
        </style>
        """;

    /// <summary>The marker for each write outcome: a line, a cross or a ring.</summary>
    private static readonly (WriteOutcome Outcome, string Kind, string Shape, string Text)[] Marks =
    [
        (WriteOutcome.Acknowledged, "acknowledged", "v11", "write acknowledged"),
        (WriteOutcome.Refused, "refused", "m-2.5 3l5 5m0 -5l-5 5", "refused"),
        (WriteOutcome.Unknown, "unknown", "m-2.5 5.5a2.5 2.5 0 1 0 5 0a2.5 2.5 0 1 0 -5 0", "outcome unknown"),
    ];

    private readonly TrialResult _result;
    private readonly double _seconds;
    private readonly double _bottom;
    private readonly StringBuilder _svg = new();

    private Timeline(TrialResult result)
    {
        _result = result;
        _seconds = Math.Max(0.1, result.Lasted.TotalSeconds);
        _bottom = Top + (result.Lanes.Count * LaneHeight);
    }

    public static string Draw(TrialResult result) => new Timeline(result).Draw();

    private string Draw()
    {
        var height = _bottom + 62;
        _svg.Append("""<svg xmlns="http://www.w3.org/2000/svg" role="img" """);
        Add($"""viewBox="0 0 960 {height}" width="960" height="{height}">""");
        Add($"<title>{_result.Experiment.Number}. {Escaped(_result.Experiment.Title)}</title>");
        _svg.AppendLine(Style);
        Add($"""<rect class="page" width="960" height="{height}"/>""");
        DrawSplits();
        DrawActions();
        DrawAxis();
        for (var i = 0; i < _result.Lanes.Count; i++)
        {
            DrawLane(Top + (i * LaneHeight), _result.Lanes[i].Node, _result.Lanes[i].Spans);
        }

        DrawLegend();
        return _svg.AppendLine("</svg>").ToString();
    }

    private double X(TimeSpan time) => Left + (Math.Clamp(time.TotalSeconds / _seconds, 0, 1) * (Right - Left));

    private void DrawSplits()
    {
        foreach (var split in _result.Splits)
        {
            var from = X(split.From);
            var to = X(split.To ?? _result.Lasted);
            AddBox("split", from, Top - 8, to - from, _bottom - Top + 8);
            _svg.AppendLine("/>");
            Add($"""<path class="splitline" d="M{from:0.#} {Top - 8}V{_bottom}M{to:0.#} {Top - 8}V{_bottom}"/>""");
            var groups = string.Join(" | ", split.Groups.Select(group => string.Join(' ', group)));
            AddText(from + 4, 16, "small", $"split: {groups}");
        }
    }

    private void DrawAxis()
    {
        var step = new[] { 0.5, 1, 2, 5, 10, 30, 60 }.First(step => _seconds / step <= 16 || step >= 60);
        Add($"""<path class="axis" d="M{Left} {_bottom + 4}H{Right}"/>""");
        for (var second = 0.0; second <= _seconds; second += step)
        {
            var x = X(TimeSpan.FromSeconds(second));
            Add($"""<path class="axis" d="M{x:0.#} {_bottom + 4}v4"/>""");
            AddText(x - 3, _bottom + 20, "small", string.Create(CultureInfo.InvariantCulture, $"{second:0.#} s"));
        }
    }

    private void DrawLane(double y, string node, IReadOnlyList<RoleSpan> spans)
    {
        AddText(10, y + 13, "name", node);
        foreach (var span in spans)
        {
            var from = X(span.From);
            var to = X(span.To);
            AddBox(span.Role, from, y, Math.Max(1, to - from), BarHeight);
            _svg.AppendLine($" rx=\"2\"><title>{Escaped(TitleOf(node, span))}</title></rect>");
            var words = WordsOf(span).FirstOrDefault(words => words.Length * LetterWidth < to - from - 6);
            if (words is not null)
            {
                AddText(from + 4, y + 13, span.Role == "leader" ? "onleader" : "small", words);
            }
        }

        var writes = _result.Writes.Where(write => write.Node == node).ToArray();
        foreach (var (outcome, kind, shape, _) in Marks)
        {
            var marks = writes.Where(write => write.Outcome == outcome)
                .Select(write => Trial.Text($"M{X(write.Begun):0.#} {y + MarksTop}{shape}")).ToArray();
            if (marks.Length > 0)
            {
                _svg.AppendLine($"<path class=\"{kind}\" d=\"{string.Concat(marks)}\"/>");
            }
        }
    }

    /// <summary>Draws a vertical line for each step, numbered as in the report's text.</summary>
    private void DrawActions()
    {
        var last = double.MinValue;
        for (var i = 0; i < _result.Actions.Count; i++)
        {
            var x = X(_result.Actions[i].At);
            Add($"""<path class="deed" d="M{x:0.#} {Top - 12}V{_bottom}"/>""");
            last = Math.Max(x - 3, last + 15); // Keep the labels of nearly simultaneous steps from overlapping.
            AddText(last, Top - 16, "small", (i + 1).ToString(CultureInfo.InvariantCulture));
        }
    }

    private void DrawLegend()
    {
        var y = _bottom + 46;
        var x = Left;
        foreach (var role in new[] { "leader", "follower", "candidate", "stopped", "unreachable" })
        {
            Add($"""<rect class="{role}" x="{x}" y="{y - 10}" width="14" height="12" rx="2"/>""");
            AddText(x + 19, y, "small", role);
            x += 32 + (role.Length * LetterWidth);
        }

        x += 14;
        foreach (var (_, kind, shape, text) in Marks)
        {
            Add($"""<path class="{kind}" d="M{x:0.#} {y - 10}{shape}"/>""");
            AddText(x + 8, y, "small", text);
            x += 26 + (text.Length * LetterWidth);
        }
    }

    private static string TitleOf(string node, RoleSpan span) =>
        $"{node}: {span.Role} in term {span.Term}, {Trial.Seconds(span.From)} to {Trial.Seconds(span.To)}";

    /// <summary>The possible labels of a span, longest first. The first that fits is used.</summary>
    private static string[] WordsOf(RoleSpan span) => span.Role is "stopped" or RoleMonitor.Unreachable
        ? [span.Role]
        : [$"{span.Role}, term {span.Term}", $"term {span.Term}", $"{span.Term}"];

    private void AddText(double x, double y, string kind, string text) =>
        Add($"""<text class="{kind}" x="{x:0.#}" y="{y:0.#}">{Escaped(text)}</text>""");

    /// <summary>Starts a rect element, which the caller must close.</summary>
    private void AddBox(string kind, double x, double y, double width, double height) => _svg.Append(Trial.Text(
        $"""<rect class="{kind}" x="{x:0.#}" y="{y:0.#}" width="{width:0.#}" height="{height:0.#}" """));

    private void Add(FormattableString line) => _svg.AppendLine(Trial.Text(line));

    private static string Escaped(string text) => WebUtility.HtmlEncode(text);
}
