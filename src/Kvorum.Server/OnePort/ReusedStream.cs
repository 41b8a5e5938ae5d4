using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.OnePort;

/// <summary>Keeps Kestrel from losing the response of an HTTP/2 stream that it takes from its pool.</summary>
/// <remarks>
/// A window update that races with the last write of a response queues the stream's writer once more. Kestrel drops
/// that entry, but leaves the writer marked as queued, also for the next request that uses it. That request is never
/// queued, so not even its headers are sent (https://github.com/dotnet/aspnetcore/issues/53736). No public API can
/// reset that flag or disable the pool, so this class clears the private field.
/// </remarks>
internal static class ReusedStream
{
    private const string Namespace = "Microsoft.AspNetCore.Server.Kestrel.Core.Internal.";
    private const string Assembly = ", Microsoft.AspNetCore.Server.Kestrel.Core";

    /// <summary>
    /// The request middleware that clears the stale flag. It must run before anything is written to the response.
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
                    // After a client reset the writer may really be queued, but queueing it twice is harmless.
                    Volatile.Write(ref IsScheduled(OutputOf(http.Features)), false);
                }
                catch (Exception e) when (e is MissingMemberException or TypeLoadException or InvalidCastException)
                {
                    // An embedding application may use a later Kestrel without these members. Stop trying.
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
