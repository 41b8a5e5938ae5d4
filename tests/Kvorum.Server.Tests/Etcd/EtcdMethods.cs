using Kvorum.Server.Api.Etcd;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Tests.Health;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>The server's gRPC methods as their services declare them. Their handlers cannot be run.</summary>
internal static class EtcdMethods
{
    public static IReadOnlyList<GrpcMethod> All { get; } = Declared();

    /// <param name="name">The service without its package, and the method, as in "KV/Put".</param>
    public static GrpcMethod Of(string name) => All.First(method => NameOf(method) == name);

    public static string NameOf(GrpcMethod method) => method.Path[(method.Path.LastIndexOf('.') + 1)..];

    private static List<GrpcMethod> Declared()
    {
        using var context = FakeKvorum.Context(new FakeKvorum());
        return EtcdApi.Methods(context, () => throw new NotSupportedException(), NullLogger.Instance);
    }
}
