using System.Diagnostics;
using Kvorum.Node;

namespace Kvorum.Server.Tracing;

/// <summary>Creates the span of a call to an embedded node, following OpenTelemetry's database conventions.</summary>
internal static class LocalSpans
{
    /// <param name="arguments">Passed explicitly, because a closure would be allocated even with tracing off.</param>
    public static async Task<TResult> RunAsync<TArguments, TResult>(
        string operation, NodeStatus node, TArguments arguments, Func<TArguments, Task<TResult>> call)
    {
        using var span = Spans.Start(
            operation, ActivityKind.Internal, remote: default,
            [new("db.system.name", "kvorum"), new("db.operation.name", operation), new("kvorum.node", node.Name)]);
        try
        {
            return await call(arguments).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            span?.Fail(e.GetType().FullName);
            throw;
        }
    }
}
