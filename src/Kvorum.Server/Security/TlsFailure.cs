namespace Kvorum.Server.Security;

/// <summary>Turns the exceptions of a failed TLS handshake into readable reasons.</summary>
internal static class TlsFailure
{
    /// <summary>Substrings of error messages from .NET and the system's TLS library, with their meanings.</summary>
    private static readonly (string Part, string Meaning)[] Known =
    [
        ("alert bad certificate", "it does not accept this node's certificate"),
        ("alert unknown ca", "it does not accept this node's certificate: unknown certificate authority"),
        ("alert certificate expired", "it does not accept this node's certificate: it has expired"),
        ("alert certificate unknown", "it does not accept this node's certificate"),
        ("alert unsupported certificate", "it does not accept this node's certificate: unsupported type or key usage"),
        ("frame size", "it does not use TLS (check for http:// in place of https://)"),
        ("unsupported protocol", "it does not support TLS 1.2 or later"),
        ("EOF", "it closed the connection during the handshake"),
    ];

    /// <summary>Returns the reason for a failed handshake, without a final period.</summary>
    public static string ReasonOf(Exception error)
    {
        var inner = error;
        while (inner.InnerException is { } cause)
        {
            inner = cause;
        }

        foreach (var (part, meaning) in Known)
        {
            if (inner.Message.Contains(part, StringComparison.Ordinal))
            {
                return meaning;
            }
        }

        return inner.Message.TrimEnd('.');
    }
}
