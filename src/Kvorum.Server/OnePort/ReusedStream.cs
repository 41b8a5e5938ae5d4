using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.OnePort;

/// <summary>
/// Works around a Kestrel bug that loses the response of an HTTP/2 stream object reused from Kestrel's pool.
/// </summary>
/// <remarks>
/// If a window update races with the last write of a response, Kestrel queues the stream's writer one more time. It
/// later discards that queue entry, but leaves the writer's <c>_isScheduled</c> flag set. When the next request reuses
/// the stream, the writer appears to be queued already and is never queued, so not even the response headers are sent
/// (https://github.com/dotnet/aspnetcore/issues/53736). No public API can reset the flag or disable the pool, so this
/// class clears the private field.
/// </remarks>
internal static class ReusedStream
{
    private const string Namespace = "Microsoft.AspNetCore.Server.Kestrel.Core.Internal.";
    private const string Assembly = ", Microsoft.AspNetCore.Server.Kestrel.Core";

    /// <summary>
    /// Creates the middleware that clears the stale <c>_isScheduled</c> flag of Kestrel's HTTP/2 stream writer. The
    /// middleware must run before anything is written to the response.
    /// </summary>
    public static RequestDelegate Repair(RequestDelegate next)
    {
        var isKnownKestrel = true;
        return http =>
        {
            if (Volatile.Read(ref isKnownKestrel) && HttpProtocol.IsHttp2(http.Request.Protocol))
            {
                try
                {
                    // If the client reset the previous stream, the flag may be correct and the writer really queued.
                    // Clearing the flag is still safe, because queueing the writer twice is harmless.
                    Volatile.Write(ref IsScheduled(OutputOf(http.Features)), false);
                }
                catch (Exception e) when (e is MissingMemberException or TypeLoadException or InvalidCastException)
                {
                    // An application that embeds the node may use a later version of Kestrel, which lacks these private
                    // members. Disable the workaround.
                    Volatile.Write(ref isKnownKestrel, false);
                }
            }

            return next(http);
        };
    }

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_Output")]
    [return: UnsafeAccessorType(Namespace + "Http.IHttpOutputProducer" + Assembly)]
    private static extern object OutputOf(
        [UnsafeAccessorType(Namespace + "Http.HttpProtocol" + Assembly)] object stream);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_isScheduled")]
    private static extern ref bool IsScheduled(
        [UnsafeAccessorType(Namespace + "Http2.Http2OutputProducer" + Assembly)] object output);
}
