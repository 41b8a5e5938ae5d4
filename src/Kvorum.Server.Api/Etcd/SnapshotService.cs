using System.Security.Cryptography;
using Google.Protobuf;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Auth;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Microsoft.Extensions.Logging;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// etcd's Maintenance.Snapshot: streams the store as an etcd database file, with every write that was acknowledged
/// before the call. Writes continue meanwhile, however slowly the client reads.
/// </summary>
internal sealed class SnapshotService(EtcdNode node, ILogger logger)
{
    /// <summary>The maximum number of concurrent snapshots. Each keeps a copy of all rows on disk.</summary>
    public const int SnapshotsMax = 2;

    /// <summary>The call fails if the client reads nothing for this long.</summary>
    private static readonly TimeSpan IdleMax = TimeSpan.FromMinutes(1);

    private int _open;

    public IEnumerable<GrpcMethod> Methods()
    {
        yield return GrpcMethod.Stream<V3.SnapshotRequest, V3.SnapshotResponse>(
            "etcdserverpb.Maintenance", "Snapshot", Need.Nothing, V3.SnapshotRequest.Parser, SnapshotAsync,
            hasOneRequest: true, use: MemoryUse.Operations);
    }

    private async Task SnapshotAsync(
        MessageReader<V3.SnapshotRequest> requests, MessageWriter<V3.SnapshotResponse> responses, GrpcCall call)
    {
        await requests.ReadOnlyAsync().ConfigureAwait(false);
        try
        {
            if (Interlocked.Increment(ref _open) > SnapshotsMax)
            {
                throw new GrpcException(
                    GrpcStatusCode.ResourceExhausted,
                    $"kvorum: {SnapshotsMax} snapshots of this node are in progress; retry later or use another node");
            }

            // Reserve the memory even if that exceeds the budget, so that a backup is never refused for lack of memory.
            // This is safe because only a few snapshots run at a time, and their buffers are sized in proportion to the
            // budget.
            call.Memory.Overdraw(LiveSnapshot.MemoryBytesOf(node.Context));
            call.Memory.MustRespond = true;
            using var file = await LiveSnapshot.TakeAsync(node.Context, () => CaptureAsync(call), logger, call.Cancel)
                .ConfigureAwait(false);
            if (file.OmitsHistory)
            {
                call.SetResponseMetadata(KvorumMetadata.OmitsHistory, "true");
            }

            await SendAsync(file, responses, call).ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Decrement(ref _open);
        }
    }

    /// <summary>Captures the node's state for the snapshot. A refusal says what the operator can do instead.</summary>
    private async Task<NodeCapture> CaptureAsync(GrpcCall call)
    {
        var isLocal = call.Metadata(KvorumMetadata.LocalSnapshot) == "true";
        try
        {
            return await call.CaptureAsync(isLocal ? Consistency.Local : Consistency.Linearizable)
                .ConfigureAwait(false);
        }
        catch (KvorumException e) when (e is AuthUnknownException or NoLeaderException or ReadTimeoutException
            or NodeImpairedException or WithdrawnException)
        {
            // etcd's Go client repeats this call for ever after Unavailable, and etcdctl sets no deadline.
            var mayRetry = call.IsJson || call.IsKvorumClient;
            throw new GrpcException(
                mayRetry ? GrpcStatusCode.Unavailable : GrpcStatusCode.FailedPrecondition, RefusalText(e, isLocal));
        }
    }

    /// <summary>Explains a refusal. It names --local only if the node would serve that.</summary>
    private string RefusalText(KvorumException failure, bool isLocal) => node.Context.Gate switch
    {
        { StartState.Phase: StartPhase.Withdrawn, DataRefusal: { } refusal } => $"kvorum: {refusal.Message}",
        { StartState.ServesLocalReads: false } => $"{EtcdErrors.NoLeaderText}. {new AuthUnknownException().Message}",
        { StartState.Phase: not StartPhase.Paused } when !isLocal =>
            "kvorum: this node cannot confirm with a quorum that it has every acknowledged write, so no backup was "
            + "taken. Use another member. If the quorum is lost for good, save this node's own data with 'kvorum "
            + "snapshot save --local'.",
        _ => $"kvorum: no backup was taken. {failure.Message}",
    };

    /// <summary>
    /// Sends the file in parts, and then its SHA-256 in a final message, which clients append to the file.
    /// </summary>
    private async Task SendAsync(SnapshotFile file, MessageWriter<V3.SnapshotResponse> responses, GrpcCall call)
    {
        using var idle = node.Context.Time.CreateTimer(
            _ => call.End(new GrpcException(
                GrpcStatusCode.DeadlineExceeded,
                $"kvorum: the client read no snapshot data for {IdleMax.TotalSeconds} seconds")),
            null, IdleMax, Timeout.InfiniteTimeSpan);
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var header = node.Header(file.Revision);
        var remaining = file.Bytes;
        foreach (var part in file.Read())
        {
            hash.AppendData(part.Span);
            remaining -= part.Length;
            await SendPartAsync(part, remaining).ConfigureAwait(false);
        }

        await SendPartAsync(hash.GetHashAndReset(), 0).ConfigureAwait(false);

        async ValueTask SendPartAsync(ReadOnlyMemory<byte> part, long remainingBytes)
        {
            responses.Add(new V3.SnapshotResponse
            {
                Header = header,
                RemainingBytes = (ulong)remainingBytes,
                // No copy is needed: the flush below encodes the part before its buffer is reused.
                Blob = UnsafeByteOperations.UnsafeWrap(part),
            });
            await responses.FlushAsync(call.Cancel).ConfigureAwait(false);
            idle.Change(IdleMax, Timeout.InfiniteTimeSpan);
        }
    }
}
