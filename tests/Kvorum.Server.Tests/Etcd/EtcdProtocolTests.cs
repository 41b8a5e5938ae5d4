using System.Buffers.Binary;
using System.Net.Sockets;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Kvorum.Node;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Tests.Differential;
using Kvorum.Server.Tests.Hosting;
using static Kvorum.Server.Tests.Etcd.EtcdClient;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>The rules that hold for every call of etcd's API, and the codes and texts of its errors.</summary>
[Collection(EtcdNodeCollection.Name)]
public class EtcdProtocolTests(EtcdNodeFixture node)
{
    private const int HeaderBytes = 9;
    private const byte SettingsFrame = 4;
    private const byte PingFrame = 6;
    private const byte GoAwayFrame = 7;

    private readonly EtcdClient _etcd = node.Client;

    /// <summary>A message that cannot be read does nothing, but tells whether somebody would read it.</summary>
    [Fact]
    public async Task Every_method_of_etcds_services_is_implemented()
    {
        FileDescriptor[] files =
            [RpcReflection.Descriptor, LockReflection.Descriptor, ElectionReflection.Descriptor];
        var methods = files.SelectMany(file => file.Services).SelectMany(service => service.Methods).ToArray();
        Assert.Equal(49, methods.Length);
        foreach (var method in methods.Where(method => method.Name is not "Snapshot"))
        {
            using var call = await _etcd.Grpc.OpenAsync(
                $"/{method.Service.FullName}/{method.Name}", RangeResponse.Parser);
            await call.WriteRawAsync([0, 0, 0, 0, 1, 0xFF]);
            call.EndRequests();
            var failure = await Assert.ThrowsAsync<GrpcException>(call.ReadAsync);
            Assert.NotEqual((method.FullName, GrpcStatusCode.Unimplemented), (method.FullName, failure.Code));
        }
    }

    [Fact]
    public async Task Revisions_begin_at_1_and_never_go_back()
    {
        await using var cluster = new TestCluster(nodes: 1);
        using var client = new EtcdClient(cluster.Url(1, "/"));
        var server = await cluster.StartAsync(cluster.Options(1));
        Assert.Equal(1, await client.RevisionAsync());
        Assert.Equal(2, (await client.PutAsync("a", "1")).Header.Revision);
        await client.DeleteAsync("a");
        await client.CompactAsync(3);
        Assert.Equal(3, await client.RevisionAsync());
        await server.StopAsync();
        await cluster.StartAsync(cluster.Options(1));
        Assert.Equal(3, await client.RevisionAsync());
        Assert.Equal(4, (await client.PutAsync("a", "1")).Header.Revision);
    }

    /// <summary>Clients ping to see that the server lives; some send many, and mean no harm.</summary>
    [Fact]
    public async Task Pings_are_answered_and_end_no_connection()
    {
        const int Pings = 50;
        using var socket = new TcpClient();
        await socket.ConnectAsync("127.0.0.1", node.Port, GrpcClient.Cancel);
        var stream = socket.GetStream();
        await stream.WriteAsync("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray(), GrpcClient.Cancel);
        await stream.WriteAsync(Frame(SettingsFrame, []), GrpcClient.Cancel);
        for (var i = 0; i < Pings; i++)
        {
            await stream.WriteAsync(Frame(PingFrame, new byte[8]), GrpcClient.Cancel);
        }

        var header = new byte[HeaderBytes];
        for (var answered = 0; answered < Pings;)
        {
            await stream.ReadExactlyAsync(header, GrpcClient.Cancel).AsTask()
                .WaitAsync(Peers.TestNode.Patience, GrpcClient.Cancel);
            var payload = new byte[BinaryPrimitives.ReadInt32BigEndian(header) >> 8];
            await stream.ReadExactlyAsync(payload, GrpcClient.Cancel);
            Assert.NotEqual(GoAwayFrame, header[3]);
            answered += header[3] == PingFrame ? 1 : 0;
        }
    }

    [Fact]
    public void Refusals_and_unknown_outcomes_have_etcds_codes_and_texts()
    {
        foreach (var (failure, code, text) in new (Exception, GrpcStatusCode, string)[]
        {
            (new OverloadedException("inbox"), GrpcStatusCode.ResourceExhausted, "too many requests"),
            (new OutcomeUnknownException("no answer"), GrpcStatusCode.Unavailable, "request timed out"),
            (new ReadTimeoutException(), GrpcStatusCode.Unavailable, "request timed out"),
            (new ProposalDroppedException(), GrpcStatusCode.Unavailable, "leader changed"),
            (new NoLeaderException(), GrpcStatusCode.Unavailable, "no leader"),
            (new NodeStoppedException("n1"), GrpcStatusCode.Unavailable, "server stopped"),
            (new OperationCanceledException(), GrpcStatusCode.Canceled, "request canceled"),
        })
        {
            Assert.Equal((code, $"etcdserver: {text}"), EtcdErrors.StatusOf(failure));
        }
    }

    [Theory]
    [InlineData("etcd.example:2379")]
    [InlineData("localhost")]
    [InlineData("10.0.0.1:1,10.0.0.2:1")]
    public async Task A_call_is_served_whatever_its_authority_header_says(string authority)
    {
        Assert.NotEqual(0, (await _etcd.RangeAsync(new RangeRequest { Key = Bytes("1.16") }, ("host", authority)))
            .Header.Revision);
    }

    [Fact]
    public async Task A_read_of_the_key_health_shows_that_the_node_serves()
    {
        Assert.Equal(0, (await _etcd.GetAsync("health")).Count);
    }

    public static TheoryData<string, GrpcStatusCode, string> Failures() => new()
    {
        { "range", GrpcStatusCode.InvalidArgument, "key is not provided" },
        { "sort", GrpcStatusCode.InvalidArgument, "invalid sort option" },
        { "future", GrpcStatusCode.OutOfRange, "mvcc: required revision is a future revision" },
        { "compacted", GrpcStatusCode.OutOfRange, "mvcc: required revision has been compacted" },
        { "value", GrpcStatusCode.InvalidArgument, "value is provided" },
        { "lease", GrpcStatusCode.InvalidArgument, "lease is provided" },
        { "keep", GrpcStatusCode.InvalidArgument, "key not found" },
        { "no lease", GrpcStatusCode.NotFound, "requested lease not found" },
        { "twice", GrpcStatusCode.InvalidArgument, "duplicate key given in txn request" },
        { "many", GrpcStatusCode.InvalidArgument, "too many operations in txn request" },
        { "large", GrpcStatusCode.InvalidArgument, "request is too large" },
        { "long", GrpcStatusCode.OutOfRange, "too large lease TTL" },
        { "exists", GrpcStatusCode.FailedPrecondition, "lease already exists" },
        { "revoke", GrpcStatusCode.NotFound, "requested lease not found" },
    };

    [Theory]
    [MemberData(nameof(Failures))]
    public async Task A_failure_has_etcds_code_and_text(string which, GrpcStatusCode code, string text)
    {
        using var server = new ComparedServer("Kvorum", node.Url("/"));
        var key = Bytes("9.1");
        await server.AskAsync(new LeaseGrantRequest { ID = 91, TTL = 600 });
        var put = new RequestOp { RequestPut = new PutRequest { Key = key } };
        IMessage request = which switch
        {
            "range" => new RangeRequest(),
            "sort" => new RangeRequest { Key = key, SortOrder = (RangeRequest.Types.SortOrder)3 },
            "future" => new RangeRequest { Key = key, Revision = long.MaxValue },
            "compacted" => new CompactionRequest { Revision = -1 },
            "value" => new PutRequest { Key = key, Value = key, IgnoreValue = true },
            "lease" => new PutRequest { Key = key, Lease = 1, IgnoreLease = true },
            "keep" => new PutRequest { Key = Bytes("9.1 none"), IgnoreValue = true },
            "no lease" => new PutRequest { Key = key, Lease = 92 },
            "twice" => new TxnRequest { Success = { put, put } },
            "many" => new TxnRequest { Success = { Enumerable.Repeat(put, 129) } },
            "large" => new PutRequest { Key = key, Value = ByteString.CopyFrom(new byte[1_572_865]) },
            "long" => new LeaseGrantRequest { TTL = 9_000_000_001 },
            "exists" => new LeaseGrantRequest { ID = 91, TTL = 600 },
            _ => new LeaseRevokeRequest { ID = 92 },
        };
        Assert.Equal(new Answer(code, $"etcdserver: {text}", null), await server.AskAsync(request));
    }

    /// <summary>Length (24 bits), type, flags, stream (RFC 9113, §4.1).</summary>
    private static byte[] Frame(byte type, byte[] payload)
    {
        var frame = new byte[HeaderBytes + payload.Length];
        frame[2] = (byte)payload.Length;
        frame[3] = type;
        payload.CopyTo(frame, HeaderBytes);
        return frame;
    }
}
