using System.Text;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>Exports the dashboard and its recorded tours as static files that work without a server.</summary>
/// <remarks>
/// Browsers let a page opened from disk neither fetch files nor load JavaScript modules, so the recordings are embedded
/// in a classic (non-module) script.
/// </remarks>
internal static class StaticSite
{
    public const string RecordingsName = "kvorum-tours.js";

    private const string RecordingSuffix = ".jsonl.gz";

    /// <summary>Returns the site's files by name, with the recordings first.</summary>
    public static OrderedDictionary<string, ReadOnlyMemory<byte>> Files()
    {
        var names = Bundle.Names.Order(StringComparer.Ordinal).ToLookup(IsRecording);
        var recordings = names[true]
            .Select(name => $"\"{name}\": \"{Convert.ToBase64String(Bundle.Read(name).Span)}\"");
        var files = new OrderedDictionary<string, ReadOnlyMemory<byte>>(StringComparer.Ordinal)
        {
            [RecordingsName] = Encoding.UTF8.GetBytes($"kvorumTours = {{\n{string.Join(",\n", recordings)}\n}};\n"),
        };
        foreach (var name in names[false].Where(name => !name.StartsWith("manual/", StringComparison.Ordinal)))
        {
            files[name] = Bundle.Read(name);
        }

        files[Bundle.PageName] = Encoding.UTF8.GetBytes(Encoding.UTF8.GetString(files[Bundle.PageName].Span)
            .Replace(" crossorigin", "", StringComparison.Ordinal)
            .Replace(
                "<script type=\"module\"", $"<script defer src=\"./{RecordingsName}\"></script>\n    <script defer",
                StringComparison.Ordinal));
        return files;
    }

    private static bool IsRecording(string name) => name.EndsWith(RecordingSuffix, StringComparison.Ordinal);
}
