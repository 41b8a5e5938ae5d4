using Kvorum.Protocol.Grpc;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Grpc;

/// <summary>
/// Adds the size and the limit to a "request is too large" error for Kvorum's clients. Other clients get etcd's message
/// unchanged, because they compare its exact text.
/// </summary>
internal static class OversizedRequest
{
    public static Exception Explain(Exception failure, HttpRequest request, int limit) =>
        request.Headers.ContainsKey(KvorumMetadata.Hints)
        && request.ContentLength - GrpcFraming.HeaderBytes is { } size && size > limit
        && failure is BadHttpRequestException { StatusCode: StatusCodes.Status413PayloadTooLarge }
            or GrpcException { Code: GrpcStatusCode.InvalidArgument or GrpcStatusCode.ResourceExhausted }
            ? new GrpcException(
                GrpcStatusCode.InvalidArgument,
                $"{EtcdErrors.RequestTooLarge().Detail}: expected at most {limit} bytes (--max-request-bytes), "
                + $"found {size}")
            : failure;
}
