using System.Globalization;
using Kvorum.Server.Documents;

namespace Kvorum.Commands;

/// <summary>Formats a moment in local time. A table leaves out today's date.</summary>
internal static class ClockText
{
    public static string Of(RevisionTime at, string format) => (at.Exact ? "" : "before ") + Of(at.Time, format);

    public static string Of(DateTimeOffset time, string format) => time.ToLocalTime().ToString(
        format != OutputFormat.Table ? "yyyy-MM-dd'T'HH:mm:sszzz"
        : time.ToLocalTime().Date == DateTimeOffset.Now.Date ? "HH:mm:ss"
        : "yyyy-MM-dd HH:mm:ss",
        CultureInfo.InvariantCulture);
}
