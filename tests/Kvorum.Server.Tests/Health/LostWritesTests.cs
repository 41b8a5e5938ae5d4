using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Tests.Health;

public sealed class LostWritesTests
{
    private const int Large = 4_000;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly TestClock _time = new();
    private readonly LostWrites _writes;
    private NodeStatus _status = FakeKvorum.Leading with { Role = NodeRole.Follower, Leader = 2, LastLogIndex = 99 };

    public LostWritesTests() => _writes = new LostWrites(() => _status, Second, _time);

    [Fact]
    public async Task Two_losses_in_a_row_are_reported_until_a_write_as_large_succeeds()
    {
        await LoseAsync(2 * Large);
        Assert.Null(_writes.FailingBytes);
        await LoseAsync(Large);
        await SucceedAsync(Large / 2);
        Assert.InRange(_writes.FailingBytes ?? 0, Large, Large + 100);
        await SucceedAsync(Large);
        Assert.Null(_writes.FailingBytes);
    }

    [Theory]
    [InlineData("in flight together")]
    [InlineData("small")]
    [InlineData("impatient")]
    [InlineData("refused")]
    [InlineData("on the leader")]
    [InlineData("without a leader")]
    [InlineData("before an election")]
    [InlineData("long ago")]
    [InlineData("during a stall")]
    public async Task Other_failures_do_not_accuse_the_link(string how)
    {
        _status = how is "on the leader" ? FakeKvorum.Leading
            : how is "without a leader" ? _status with { Leader = null }
            : how is "during a stall" ? _status with { LastLogIndex = _status.AppliedIndex + 1 }
            : _status;
        for (var round = 0; round < (how is "in flight together" ? 1 : 3); round++)
        {
            await LoseAsync(
                how is "small" ? 100 : Large, how is "impatient" ? Second / 2 : Second,
                how is "refused" ? new OverloadedException("the log") : null);
        }

        _status = how is "before an election" ? _status with { Term = _status.Term + 1 } : _status;
        _time.Advance(how is "long ago" ? LostWrites.RememberedFor : default);
        Assert.Null(_writes.FailingBytes);
    }

    /// <summary>Three writes fail together.</summary>
    private async Task LoseAsync(int bytes, TimeSpan? after = null, KvorumException? failure = null)
    {
        var proposal = new TaskCompletionSource<CommandResult>();
        Task[] tracked = [.. Enumerable.Range(0, 3).Select(_ => _writes.TrackAsync(PutOf(bytes), proposal.Task))];
        _time.Advance(after ?? Second);
        proposal.SetException(failure ?? new OutcomeUnknownException("the leader did not respond in time"));
        await Assert.ThrowsAnyAsync<KvorumException>(() => Task.WhenAll(tracked));
    }

    private async Task SucceedAsync(int bytes)
    {
        var proposal = new TaskCompletionSource<CommandResult>();
        var tracked = _writes.TrackAsync(PutOf(bytes), proposal.Task);
        proposal.SetResult(new CommandResult(CommandStatus.Ok, 1));
        await tracked;
    }

    private static Put PutOf(int bytes) => new("k"u8.ToArray(), new byte[bytes]);
}
