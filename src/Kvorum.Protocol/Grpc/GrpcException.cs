namespace Kvorum.Protocol.Grpc;

/// <summary>
/// A failed gRPC call. Services throw it to return a status, and the client throws it on receiving one.
/// </summary>
public sealed class GrpcException(GrpcStatusCode code, string detail, Exception? inner = null)
    : Exception(detail, inner)
{
    public GrpcStatusCode Code { get; } = code;

    /// <summary>The text of <c>grpc-message</c>, which clients may match.</summary>
    public string Detail => Message;
}
