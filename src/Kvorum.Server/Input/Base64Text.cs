namespace Kvorum.Server.Input;

/// <summary>Prepares base64 that users supply for .NET's decoder.</summary>
internal static class Base64Text
{
    private const string Alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

    /// <summary>
    /// Clears the bits of the last digit that belong to no byte, as in <c>QR==</c>. etcd and .NET 10 ignore them, but
    /// .NET 11 refuses the text (RFC 4648 §3.5). The decoder still finds every other error.
    /// </summary>
    public static string ClearUnusedBits(string text)
    {
        var digits = text.AsSpan().TrimEnd("= \t\r\n");
        var padding = text.AsSpan(digits.Length);
        var unusedBits = 2 * padding.Count('=');
        var value = digits is [.., var last] ? Alphabet.IndexOf(last, StringComparison.Ordinal) : -1;
        return value < 0 || unusedBits is not (2 or 4)
            ? text
            : $"{digits[..^1]}{Alphabet[value >> unusedBits << unusedBits]}{padding}";
    }
}
