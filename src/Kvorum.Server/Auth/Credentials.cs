using System.Text;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server;

/// <summary>What a request presents. Not a record, whose text would show the secret.</summary>
internal readonly struct Credentials(string? header, string? commonName)
{
    public const int LengthMax = 4_096;

    private const string BasicPrefix = "Basic ";
    private const string Bearer = "Bearer";

    /// <summary>A token, with or without its scheme, or Basic credentials.</summary>
    public string? Header { get; } = header;

    /// <summary>Of a verified client certificate. It counts only without a header.</summary>
    public string? CommonName { get; } = commonName;

    /// <summary>The caller is the embedding application, and names no user.</summary>
    public bool IsApplication { get; private init; }

    public bool IsBasic => Header.AsSpan().StartsWith(BasicPrefix, StringComparison.OrdinalIgnoreCase);

    public string Token => Header is not null && Header.StartsWith(Bearer + " ", StringComparison.OrdinalIgnoreCase)
        ? Header[Bearer.Length..].Trim()
        : Header ?? "";

    public static Credentials Of(HttpContext http, bool isGateway, bool trustsCertificate)
    {
        var headers = http.Request.Headers;
        var header = headers["token"] is [{ Length: > 0 } token, ..] ? token
            : headers.Authorization is [{ Length: > 0 } authorization, ..] ? authorization
            : isGateway ? GatewayToken(headers)
            : null;

        // A browser presents its certificate for other sites' pages too.
        var usesCertificate = header is null && trustsCertificate && !isGateway
            && headers["Sec-Fetch-Site"] is not ["cross-site" or "same-site"];
        return new Credentials(header, usesCertificate ? http.Features.Get<VerifiedClient>()?.CommonName : null)
        {
            IsApplication = header is null && http.Features.Get<InProcessCaller>() is not null,
        };
    }

    /// <summary>RFC 7617, in UTF-8. Malformed credentials give an empty name, which no user has.</summary>
    public (string Name, string Password) DecodeBasic()
    {
        Span<byte> bytes = stackalloc byte[LengthMax];
        return Convert.TryFromBase64Chars(Header.AsSpan(BasicPrefix.Length), bytes, out var length)
            && Encoding.UTF8.GetString(bytes[..length]).Split(':', 2) is [var name, var password]
                ? (name, password)
                : ("", "");
    }

    /// <summary>A browser's WebSocket can send a token only as a subprotocol.</summary>
    private static string? GatewayToken(IHeaderDictionary headers) =>
        headers["Grpc-Metadata-Token"] is [{ Length: > 0 } token, ..] ? token
        : headers.GetCommaSeparatedValues("Sec-WebSocket-Protocol") is [Bearer, var offered] ? offered
        : null;
}
