using System.Globalization;

namespace Kvorum.Server;

/// <summary>Formats a count with its singular or plural noun.</summary>
internal static class Counted
{
    public static string Keys(long count) =>
        count == 1 ? "1 key" : string.Create(CultureInfo.InvariantCulture, $"{count:N0} keys");
}
