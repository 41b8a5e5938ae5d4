using Google.Protobuf;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Etcd;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Tests.Health;
using Kvorum.Server.Tests.Rest;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Kvorum.Server.Tests.Etcd.Snapshots;

public sealed class SnapshotIdleTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvorum-idle-");
    private readonly MachineKvorum _kvorum = new();

    public void Dispose()
    {
        _kvorum.Dispose();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public async Task A_caller_that_takes_nothing_of_a_snapshot_for_a_minute_is_given_up()
    {
        var time = new FakeTimeProvider();
        var options = FakeKvorum.Options with { DataPath = _directory.FullName };
        using var context = FakeKvorum.Context(_kvorum, time: time, options: options);
        using var call = new GrpcCall(new DefaultHttpContext(), null, isJson: false, CancellationToken.None, context);
        var caller = new StuckCaller();
        var method = Assert.Single(new SnapshotService(new EtcdNode(context), NullLogger.Instance).Methods());
        var running = method.RunAsync(new DefaultHttpContext(), call, caller);

        await caller.IsStuck.WaitAsync(Peers.TestNode.Patience, GrpcClient.Cancel);
        time.Advance(TimeSpan.FromMilliseconds(59_999));
        Assert.Null(call.EndReason);
        Assert.False(running.IsCompleted);
        time.Advance(TimeSpan.FromMilliseconds(1));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => running.WaitAsync(Peers.TestNode.Patience, GrpcClient.Cancel));
        Assert.Equal(GrpcStatusCode.DeadlineExceeded, call.EndReason?.Code);
    }

    /// <summary>Takes the first message and then no more.</summary>
    private sealed class StuckCaller : MessagePipe
    {
        private readonly TaskCompletionSource _stuck = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task IsStuck => _stuck.Task;

        public override ValueTask<TRequest?> ReadAsync<TRequest>(
            MessageParser<TRequest> parser, CancellationToken cancel)
            where TRequest : class => throw new NotSupportedException();

        public override ValueTask<TRequest> ReadOnlyAsync<TRequest>(MessageParser<TRequest> parser) =>
            new(parser.ParseFrom(ByteString.Empty));

        public override void Add(IMessage message) => Assert.IsType<SnapshotResponse>(message);

        public override async ValueTask FlushAsync(CancellationToken cancel)
        {
            _stuck.TrySetResult();
            await Task.Delay(Timeout.InfiniteTimeSpan, cancel);
        }
    }
}
