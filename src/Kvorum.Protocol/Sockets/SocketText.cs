using System.Net.Sockets;

namespace Kvorum.Protocol.Sockets;

/// <summary>Describes connection failures, and replaces system messages that are misleading.</summary>
public static class SocketText
{
    /// <summary>Returns the error's message, or a clearer one for a temporary DNS failure.</summary>
    public static string Of(Exception error)
    {
        ArgumentNullException.ThrowIfNull(error);

        // The runtime gives getaddrinfo's EAI_AGAIN the text of EAGAIN: "Resource temporarily unavailable".
        return error.GetBaseException() is SocketException { SocketErrorCode: SocketError.TryAgain }
            ? "the host name cannot be resolved: the name server (DNS) is unreachable or failing"
            : error.Message;
    }
}
