using System.IO.Pipelines;
using System.Net.Sockets;
using Kvorum.Server.Load;
using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server.Tests.Budget;

public sealed class ReadGateTests : IDuplexPipe, IDisposable
{
    private readonly Queue<Action> _turns = new();
    private readonly Pipe _pipe = new();
    private readonly Socket _socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private readonly TaskCompletionSource _evicted = new();
    private readonly ReadGate _gate;
    private bool _isActive = true;

    public ReadGateTests() => _gate = new ReadGate(() => _isActive, _turns.Enqueue);

    PipeReader IDuplexPipe.Input => _pipe.Reader;

    PipeWriter IDuplexPipe.Output => _pipe.Writer;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(1, new[] { 32, 64, 96 })]
    [InlineData(ReadGate.TurnBytes / 2, new[] { 2, 4, 6 })]
    [InlineData(2 * ReadGate.TurnBytes, new[] { 1, 1, 2 })]
    public void Each_turn_admits_a_fixed_amount_of_a_burst_in_order(int bytes, int[] admitted)
    {
        var readers = Enumerable.Range(0, 200).Select(_ => _gate.EnterAsync(bytes)).ToArray();
        foreach (var count in admitted)
        {
            Assert.Equal(readers[..count], readers.Where(reader => reader.IsCompleted));
            Assert.Single(_turns);
            _turns.Dequeue()();
        }

        while (_turns.Count > 0)
        {
            _turns.Dequeue()();
        }

        Assert.All(readers, reader => Assert.True(reader.IsCompletedSuccessfully));
    }

    [Fact]
    public async Task An_inactive_gate_delays_no_read()
    {
        _isActive = false;
        var input = await ArriveAfterFullTurnAsync();

        Assert.True(input.ReadAsync(Cancel).AsTask().IsCompletedSuccessfully);
        Assert.Empty(_turns);
    }

    [Fact]
    public async Task Input_waits_for_one_turn_however_many_reads_consume_it()
    {
        var input = await ArriveAfterFullTurnAsync();
        var first = input.ReadAsync(Cancel).AsTask();
        Assert.False(first.IsCompleted);
        _turns.Dequeue()();
        input.AdvanceTo((await first).Buffer.GetPosition(1));
        await _gate.EnterAsync(ReadGate.TurnBytes);

        var rest = input.ReadAsync(Cancel).AsTask();
        Assert.True(rest.IsCompleted);
        input.AdvanceTo((await rest).Buffer.End);

        await _pipe.Writer.WriteAsync(new byte[1], Cancel);
        Assert.False(input.ReadAsync(Cancel).AsTask().IsCompleted);
    }

    [Fact]
    public async Task An_evicted_connection_ends_at_once_without_its_input()
    {
        var input = await ArriveAfterFullTurnAsync();
        var read = input.ReadAsync(Cancel).AsTask();

        _evicted.SetResult();

        await Assert.ThrowsAsync<ConnectionAbortedException>(() => read.WaitAsync(Wait.Usual, Cancel));
    }

    [Fact]
    public async Task The_input_of_a_client_that_has_closed_is_read_in_its_turn()
    {
        var input = await ArriveAfterFullTurnAsync();
        await _pipe.Writer.CompleteAsync();
        var read = input.ReadAsync(Cancel).AsTask();
        Assert.False(read.IsCompleted);

        _turns.Dequeue()();

        Assert.Equal(10, (await read.WaitAsync(Wait.Usual, Cancel)).Buffer.Length);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_end_of_the_input_waits_for_a_turn(bool isReset)
    {
        await _gate.EnterAsync(ReadGate.TurnBytes);
        await _pipe.Writer.CompleteAsync(isReset ? new ConnectionResetException("reset") : null);
        var read = new GatedInput(this, _socket, _gate, _evicted.Task).ReadAsync(Cancel).AsTask();
        Assert.False(read.IsCompleted);

        _turns.Dequeue()();

        Assert.Equal(isReset, await Record.ExceptionAsync(() => read) is ConnectionResetException);
    }

    public void Dispose() => _socket.Dispose();

    private async Task<GatedInput> ArriveAfterFullTurnAsync()
    {
        await _gate.EnterAsync(ReadGate.TurnBytes);
        await _pipe.Writer.WriteAsync(new byte[10], Cancel);
        return new GatedInput(this, _socket, _gate, _evicted.Task);
    }
}
