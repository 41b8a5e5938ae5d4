using System.CommandLine;
using System.Globalization;

namespace Kvorum.Commands.Keys;

/// <summary>Parses and formats lease ids, which are hexadecimal as in etcdctl.</summary>
internal static class LeaseText
{
    private const string Expected = "a hexadecimal lease id from 'kvorum lease grant'";

    public static string Of(long id) => id.ToString("x", CultureInfo.InvariantCulture);

    public static bool TryParse(string text, out long id) =>
        long.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out id) && id != 0;

    /// <exception cref="UsageException">The text is not a lease id.</exception>
    public static long Parse(string name, string text) =>
        TryParse(text, out var id) ? id : throw new UsageException($"{name}: expected {Expected}, found '{text}'.");

    public static Argument<string> Argument() => new("ID") { Description = "The lease id from 'lease grant'." };
}
