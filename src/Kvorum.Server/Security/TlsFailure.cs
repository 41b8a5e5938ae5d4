namespace Kvorum.Server;

/// <summary>From the exceptions of a failed handshake to words for people.</summary>
internal static class TlsFailure
{
    /// <summary>Parts of what the framework and the system's TLS library say, and what they mean.</summary>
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

    /// <summary>Never with a full stop at the end.</summary>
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
