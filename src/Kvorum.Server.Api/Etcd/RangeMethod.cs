using Google.Protobuf;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Etcd.Json;
using Kvorum.Server.Api.Grpc;
using Microsoft.AspNetCore.Http;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// Implements etcd's <c>Range</c> and <c>RangeStream</c>. If the result is sorted by key, its rows are sent as they are
/// read.
/// </summary>
internal sealed class RangeMethod(EtcdNode node, string service, bool isStream)
    : GrpcMethod(service, isStream ? "RangeStream" : "Range", Need.LocalState)
{
    private static readonly MessageParser<V3.RangeRequest> Parser =
        V3.RangeRequest.Parser.WithDiscardUnknownFields(true);

    public override bool IsStreaming => isStream;

    public override bool IsRepeatedByGo => true;

    public override bool IsRange => true;

    public override string Kind => isStream ? "server_stream" : "unary";

    public override async Task RunAsync(HttpContext http, GrpcCall call, MessagePipe pipe)
    {
        var request = await pipe.ReadOnlyAsync(Parser).ConfigureAwait(false);
        var query = QueryOf(request, call);
        var consistency = node.ConsistencyOf(request.Serializable);
        await call.WaitOrReferAsync(needsLeader: consistency is not Consistency.Local).ConfigureAwait(false);
        if (query is { RangeEnd.IsEmpty: false, CountOnly: false, SortTarget: SortTarget.Key }
            && pipe is BudgetedPipe { Counters: var counters } and not SocketPipe)
        {
            var view = await call.OpenViewAsync(query, consistency).ConfigureAwait(false);
            using var reader = new RangeReader(query, view, call.OpenView, node.Context.Time);
            node.Context.Metrics.Operations.CountRange();
            var sender = new RangeSender(http, call, counters, query, reader);
            var header = node.Header(reader.Revision);
            await (isStream ? sender.SendChunksAsync(header) : sender.SendWholeAsync(header)).ConfigureAwait(false);
            return;
        }

        if (!isStream && pipe is FramePipe frames && IsPlainGet(request))
        {
            using var view = await call.OpenViewAsync(query, consistency).ConfigureAwait(false);
            if (TrySend(view, query.Key.Span, http, call, frames))
            {
                node.Context.Metrics.Operations.CountRange();
                return;
            }

            consistency = Consistency.Local; // Opening the view already ensured the requested consistency.
        }

        // If the request set no limit, a truncated result is an error, because the caller would take it to be complete.
        var result = await call.ReadAsync(query, consistency).ConfigureAwait(false);
        EtcdErrors.Check(request.Limit <= 0 && result.HasMore ? CommandStatus.ResponseTooLarge : result.Status);
        var response = EtcdMapping.ToPb(result, node.Header(result.Revision));
        await pipe.SendOnlyAsync(isStream ? new V3.RangeStreamResponse { RangeResponse = response } : response, call)
            .ConfigureAwait(false);
    }

    private static bool IsPlainGet(V3.RangeRequest request) => request is
    {
        RangeEnd.IsEmpty: true, Revision: <= 0, KeysOnly: false, CountOnly: false,
        MinModRevision: 0, MaxModRevision: 0, MinCreateRevision: 0, MaxCreateRevision: 0,
    };

    /// <summary>
    /// Sends the response for a single key directly from the engine's view. Returns false without sending if the
    /// response is large or would have to wait for memory.
    /// </summary>
    private bool TrySend(IEngineView view, ReadOnlySpan<byte> key, HttpContext http, GrpcCall call, FramePipe pipe)
    {
        var header = node.Header(view.Revision);
        if (!view.TryGet(key, view.Revision, out var row))
        {
            var none = new V3.RangeResponse { Header = header };
            pipe.Counters?.CountSent(none.CalculateSize());
            GrpcFraming.Write(http.Response.BodyWriter, none);
            return true;
        }

        var bytes = RangeEncoding.SizeOfOnly(header, row);
        if (!call.Memory.TryBufferResponse(GrpcFraming.HeaderBytes + bytes))
        {
            return false;
        }

        pipe.Counters?.CountSent(bytes);
        RangeEncoding.WriteOnly(http.Response.BodyWriter, header, row, bytes);
        return true;
    }

    private RangeQuery QueryOf(V3.RangeRequest request, GrpcCall call)
    {
        node.RequireLeaderIfAsked(call);
        var query = EtcdMapping.ToQuery(request);
        if (isStream && (query.SortTarget is not SortTarget.Key || query.SortOrder is SortOrder.Descend
            || request is not { MinModRevision: 0, MaxModRevision: 0, MinCreateRevision: 0, MaxCreateRevision: 0 }))
        {
            throw new GrpcException(
                GrpcStatusCode.Unimplemented, "kvorum: RangeStream has no sorting and no revision filters; use Range");
        }

        return request.Limit > 0 && call.Metadata(KvorumMetadata.SkipCount) == "true"
            ? query with { SkipsCount = true }
            : query;
    }
}
