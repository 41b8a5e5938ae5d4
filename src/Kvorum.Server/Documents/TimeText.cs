namespace Kvorum.Server.Documents;

/// <summary>Formats durations for display, rounded down to one unit.</summary>
internal static class TimeText
{
    /// <summary>Formats a duration, such as "90 s", "12 min" or "3 days".</summary>
    public static string Of(long seconds) => seconds switch
    {
        < 120 => $"{seconds} s",
        < 7_200 => $"{seconds / 60} min",
        < 172_800 => $"{seconds / 3_600} h",
        < 63_072_000 => $"{seconds / 86_400} days",
        _ => $"{seconds / 31_536_000} years",
    };
}
