using System.Text;
using System.Text.RegularExpressions;
using Kvorum.Server.Http;

namespace Kvorum.Server.OnePort;

/// <summary>Decodes request headers so that Kestrel accepts the values that etcd accepts.</summary>
/// <remarks>
/// gRPC clients send their dial target as the <c>:authority</c> header, for example "#initially=[http://a:2379]",
/// "a:2379,b:2379" or "unix:/run/x". etcd ignores that header, but Kestrel validates it, and that cannot be turned off.
/// Kestrel validates the decoded text, so the decoder here substitutes a valid value. HPACK's dynamic table holds the
/// raw bytes, and is not affected.
/// </remarks>
internal static partial class HeaderDecoding
{
    /// <summary>
    /// Replaces an invalid authority with a reserved name (RFC 6761 §6.4), which <see cref="Origins"/> never trusts.
    /// </summary>
    private static readonly Substituting Authority = new(ValidAuthority, "authority.invalid");

    private static readonly Substituting Scheme = new(ValidScheme, Uri.UriSchemeHttp);

    [GeneratedRegex(@"\A(([A-Za-z0-9!$&'()._~-]+|\[[0-9A-Fa-f:.]{3,}\])(:[0-9]+)?)?\z")]
    private static partial Regex ValidAuthority { get; }

    [GeneratedRegex(@"\A[A-Za-z][A-Za-z0-9+.-]*\z")]
    private static partial Regex ValidScheme { get; }

    /// <summary>The encoding of a header's value; null for Kestrel's strict UTF-8.</summary>
    public static Encoding? For(string name) => name switch
    {
        ":authority" or "Host" => Authority,
        ":scheme" => Scheme,
        ":path" or ":method" or "Content-Length" or "Transfer-Encoding" => null,
        _ => Encoding.UTF8, // Replace invalid bytes, so that a cookie in Latin-1 does not cause a refusal.
    };

    private sealed class Substituting(Regex valid, string substitute) : Encoding
    {
        public override int GetCharCount(byte[] bytes, int index, int count) => Decode(bytes, index, count).Length;

        public override int GetChars(byte[] bytes, int byteIndex, int byteCount, char[] chars, int charIndex)
        {
            var text = Decode(bytes, byteIndex, byteCount);
            text.CopyTo(chars.AsSpan(charIndex));
            return text.Length;
        }

        public override int GetMaxCharCount(int byteCount) => Math.Max(byteCount, substitute.Length);

        public override int GetByteCount(char[] chars, int index, int count) => count;

        public override int GetBytes(char[] chars, int charIndex, int charCount, byte[] bytes, int byteIndex) =>
            Latin1.GetBytes(chars, charIndex, charCount, bytes, byteIndex);

        public override int GetMaxByteCount(int charCount) => charCount;

        private string Decode(byte[] bytes, int index, int count)
        {
            // Line breaks and NUL are left for Kestrel to refuse (RFC 9113 §8.2.1).
            var text = Latin1.GetString(bytes, index, count);
            return valid.IsMatch(text) || text.AsSpan().ContainsAny('\r', '\n', '\0') ? text : substitute;
        }
    }
}
