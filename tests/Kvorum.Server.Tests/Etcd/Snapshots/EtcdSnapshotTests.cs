using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Etcd;

namespace Kvorum.Server.Tests.Etcd.Snapshots;

/// <summary>A snapshot is streamed as blobs, followed by their SHA-256 hash.</summary>
[Collection(EtcdNodeCollection.Name)]
public class EtcdSnapshotTests(EtcdNodeFixture node)
{
    private const string Snapshot = "/etcdserverpb.Maintenance/Snapshot";

    private readonly EtcdClient _etcd = node.Client;

    [Fact]
    public async Task A_snapshot_streams_blobs_and_then_their_hash_while_the_remaining_bytes_fall_to_0()
    {
        var put = await _etcd.PutAsync("8.10", new string('x', 1_000_000));
        using var stream = await OpenAsync();
        using var file = new MemoryStream();
        var remaining = ulong.MaxValue;
        var total = 0ul;
        SnapshotResponse? last = null;
        while (await stream.ReadAsync() is { } part)
        {
            Assert.True(last is null || last.Blob.Length > 32);
            Assert.True(part.RemainingBytes < remaining || (remaining, part.Blob.Length) == (0, 32));
            remaining = part.RemainingBytes;
            total = total == 0 ? remaining + (ulong)part.Blob.Length : total;
            Assert.Equal(put.Header.Revision, part.Header.Revision);
            if (last is not null)
            {
                file.Write(last.Blob.Span);
            }

            last = part;
        }

        Assert.Equal((0ul, total), (remaining, (ulong)file.Length));
        Assert.Equal(SHA256.HashData(file.ToArray()), last?.Blob.ToByteArray());
        Assert.Equal(32, (file.Length + last!.Blob.Length) % 512); // Not null: it was compared just now.
        var newest = KeyValue.Parser.ParseFrom(BoltFile.Read(file.ToArray()).Buckets["key"][^1].Value);
        Assert.Equal(("8.10", put.Header.Revision), (newest.Key.ToStringUtf8(), newest.ModRevision));
    }

    [Fact]
    public async Task The_json_gateway_also_streams_the_blobs_and_their_hash()
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, node.Url("/v3/maintenance/snapshot"))
        {
            Content = new StringContent("{}", Encoding.UTF8, "application/json"),
        };
        using var response = await node.Http.SendAsync(request, GrpcClient.Cancel);
        var parts = (await response.Content.ReadAsStringAsync(GrpcClient.Cancel)).Split(
            '\n', StringSplitOptions.RemoveEmptyEntries);
        var blobs = parts.Select(part => JsonElement.Parse(part).GetProperty("result"))
            .Select(result => result.GetProperty("blob").GetBytesFromBase64()).ToArray();
        var file = blobs[..^1].SelectMany(blob => blob).ToArray();
        Assert.Equal(SHA256.HashData(file), blobs[^1]);
        Assert.Contains("key", BoltFile.Read(file).Buckets.Keys);
    }

    [Fact]
    public async Task A_caller_that_does_not_read_keeps_one_place_and_writes_go_on()
    {
        for (var i = 0; i < 20; i++)
        {
            await _etcd.PutAsync($"slow/{i}", new string('x', 1_000_000));
        }

        var slow = new List<GrpcStream<SnapshotResponse>>();
        for (var i = 0; i < SnapshotService.SnapshotsMax; i++)
        {
            slow.Add(await OpenAsync());
            await slow[i].NextAsync(); // The rest is more than fits on the way.
        }

        await _etcd.PutAsync("slow/after", "x");
        using (var refused = await OpenAsync())
        {
            var failure = await Assert.ThrowsAsync<GrpcException>(refused.ReadAsync);
            Assert.Equal(GrpcStatusCode.ResourceExhausted, failure.Code);
        }

        slow.ForEach(stream => stream.Abort());
        slow.ForEach(stream => stream.Dispose());
        await UntilTakenAsync();
        await _etcd.DeleteAsync("slow/", "slow0");
    }

    /// <summary>The node notices in its own time that somebody is gone.</summary>
    private async Task UntilTakenAsync()
    {
        var asked = TimeProvider.System.GetTimestamp();
        while (true)
        {
            try
            {
                using var stream = await OpenAsync();
                await stream.NextAsync();
                return;
            }
            catch (GrpcException e) when (e.Code is GrpcStatusCode.ResourceExhausted)
            {
                Assert.True(TimeProvider.System.GetElapsedTime(asked) < Peers.TestNode.Patience);
            }
        }
    }

    private async Task<GrpcStream<SnapshotResponse>> OpenAsync()
    {
        var stream = await _etcd.Grpc.OpenAsync(Snapshot, SnapshotResponse.Parser);
        await stream.WriteAsync(new SnapshotRequest());
        stream.EndRequests();
        return stream;
    }
}
