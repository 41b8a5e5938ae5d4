using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Http;

/// <summary>Distinguishes a request that either side has aborted from a failure of the server.</summary>
internal static class ClientAbort
{
    /// <summary>Whether the failure was caused by an abort of the request or its connection.</summary>
    /// <remarks>
    /// Kestrel fails the request body at once, but cancels <see cref="HttpContext.RequestAborted"/> later, on the
    /// thread pool. In between, the abort is detected by reading the body again, which throws the same exception.
    /// </remarks>
    public static bool Caused(Exception failure, HttpContext http)
    {
        if (failure is ConnectionAbortedException or { InnerException: ConnectionAbortedException })
        {
            return true; // The node has closed the connection.
        }

        try
        {
            if (failure is IOException and not BadHttpRequestException && http.Request.BodyReader.TryRead(out var read))
            {
                http.Request.BodyReader.AdvanceTo(read.Buffer.Start);
            }

            return http.RequestAborted.IsCancellationRequested;
        }
        catch (Exception e) when (e is IOException or InvalidOperationException or OperationCanceledException)
        {
            return e == failure || http.RequestAborted.IsCancellationRequested;
        }
    }
}
