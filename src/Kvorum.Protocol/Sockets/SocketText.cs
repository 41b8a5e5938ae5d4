using System.Net.Sockets;

namespace Kvorum.Protocol.Sockets;

/// <summary>Describes failed connections where the system's own words mislead.</summary>
public static class SocketText
{
    /// <summary>The error's message, or its cause if a name could not be looked up.</summary>
    public static string Of(Exception error)
    {
        ArgumentNullException.ThrowIfNull(error);

        // The runtime gives getaddrinfo's EAI_AGAIN the text of EAGAIN: "Resource temporarily unavailable".
        return error.GetBaseException() is SocketException { SocketErrorCode: SocketError.TryAgain }
            ? "the host name cannot be resolved: the name server (DNS) is unreachable or failing"
            : error.Message;
    }
}
