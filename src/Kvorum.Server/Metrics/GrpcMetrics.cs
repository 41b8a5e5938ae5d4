using Kvorum.Protocol.Grpc;
using Kvorum.Server.Documents;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Metrics;

/// <summary>Writes the counts and durations of gRPC and JSON gateway calls, under etcd's metric names.</summary>
internal static class GrpcMetrics
{
    public static void Write(PrometheusWriter page, MethodCounters[] methods)
    {
        // Write the "started" series and the "handled" series for OK even while they are zero. Dashboards subtract
        // handled calls from started calls to count the open streams, so they need both. Panels of failed calls show
        // "no data" unless one failure code exists too.
        const string Handled = "grpc_server_handled_total";
        page.Header(Handled, "Completed gRPC and JSON gateway calls, by method and status.", "counter");
        foreach (var method in methods)
        {
            for (var code = GrpcStatusCode.Ok; (int)code < method.Handled.Length; code++)
            {
                var count = Volatile.Read(in method.Handled[(int)code]);
                if (count > 0 || code is GrpcStatusCode.Ok or GrpcStatusCode.Unavailable)
                {
                    var name = code is GrpcStatusCode.Ok ? "OK" : code.ToString();
                    page.Sample(Handled, count, [.. method.Labels, ("grpc_code", name)]);
                }
            }
        }

        WriteEach("grpc_server_started_total", "Started calls, by method.", method => method.Started);
        WriteEach("grpc_server_msg_received_total", "Messages received, by method.", method => method.MessagesReceived);
        WriteEach("grpc_server_msg_sent_total", "Messages sent, by method.", method => method.MessagesSent);

        const string Handling = "grpc_server_handling_seconds";
        page.Header(Handling, "Duration of completed calls, by method.", "histogram");
        foreach (var method in methods.Where(method => method.Started > 0))
        {
            page.Buckets(
                Handling, MethodCounters.BoundsMicroseconds, method.Durations, method.SumMicroseconds, method.Labels);
        }

        page.Counter("etcd_network_client_grpc_received_bytes_total", "Bytes of the calls' requests.",
            methods.Sum(method => method.BytesReceived));
        page.Counter("etcd_network_client_grpc_sent_bytes_total", "Bytes of the calls' responses.",
            methods.Sum(method => method.BytesSent));

        void WriteEach(string name, string help, Func<MethodCounters, long> valueOf)
        {
            page.Header(name, help, "counter");
            foreach (var method in methods)
            {
                page.Sample(name, valueOf(method), method.Labels);
            }
        }
    }
}
