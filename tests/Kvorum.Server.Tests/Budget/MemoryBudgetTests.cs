using Kvorum.Node;
using Kvorum.Server.Load;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kvorum.Server.Tests.Budget;

public sealed class MemoryBudgetTests
{
    private const long MiB = 1 << 20;

    private readonly TestBudget _test = new(hasAuth: false);
    private readonly TestClock _time;
    private readonly MemoryBudget _budget;

    public MemoryBudgetTests() => (_budget, _time) = (_test.Budget, _test.Time);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Waiters_are_served_in_order_and_newcomers_do_not_pass_them()
    {
        Assert.True(_budget.TryReserve(MemoryUse.Bodies, 6 * MiB, _test.Anonymous));
        var first = _test.ReserveAsync(MemoryUse.Bodies, 4 * MiB, MiB, _test.Anonymous, Cancel);
        var second = _test.ReserveAsync(MemoryUse.Bodies, MiB, MiB, _test.Anonymous, Cancel);
        Assert.False(_budget.TryReserve(MemoryUse.Bodies, 1, _test.Anonymous));
        Assert.Equal(2 * MiB, _budget.WaitingBodyBytes);

        _budget.Release(MemoryUse.Bodies, 2 * MiB);
        await first;
        Assert.Equal(1, _budget.Waiters);
        _budget.Release(MemoryUse.Bodies, MiB);
        await second;
        Assert.Equal((8 * MiB, 0), (_budget.BytesOf(MemoryUse.Bodies), _budget.BytesOf(MemoryUse.Waiting)));
        Assert.Equal(0, _budget.WaitingBodyBytes);
    }

    [Fact]
    public async Task A_wait_that_fails_leaves_nothing_reserved()
    {
        Assert.True(_budget.TryReserve(MemoryUse.Bodies, 8 * MiB, _test.Anonymous));
        using var cancel = new CancellationTokenSource();
        var cancelled = _test.ReserveAsync(MemoryUse.Bodies, MiB, 6 * MiB, _test.Anonymous, cancel.Token);
        var late = _test.ReserveAsync(MemoryUse.Bodies, MiB, 6 * MiB, _test.Anonymous, Cancel);
        await Assert.ThrowsAsync<OverloadedException>(
            () => _test.ReserveAsync(MemoryUse.Bodies, MiB, 1, _test.Anonymous, Cancel));

        await cancel.CancelAsync();
        await Assert.ThrowsAsync<OperationCanceledException>(() => cancelled);
        _time.FireTimers();
        await Assert.ThrowsAsync<OverloadedException>(() => late);

        _budget.Release(MemoryUse.Bodies, 8 * MiB);
        Assert.All(Enum.GetValues<MemoryUse>(), use => Assert.Equal(0, _budget.BytesOf(use)));
        Assert.Equal(2, _budget.RefusalsOf(MemoryUse.Bodies));
    }

    [Fact]
    public void Requests_wait_in_all_the_free_memory_and_leave_the_budget_to_those_that_are_served()
    {
        _budget.Resize(spareBytes: 100 * MiB, freeBytes: 100 * MiB, bufferBytes: 0);
        Assert.Equal(8 * MiB, _test.Fill(MemoryUse.Bodies, _test.Anonymous));
        Assert.True(_budget.TryReserve(MemoryUse.Waiting, 60 * MiB, _test.Anonymous));
        Assert.Equal(12 * MiB, _test.Fill(MemoryUse.Responses, _test.Anonymous));

        _test.Fill(MemoryUse.Waiting, _test.Anonymous);

        Assert.Equal((100 * MiB) - _budget.ReserveBytes, _budget.BytesOf(Pool.Requests));
    }

    [Fact]
    public void No_kind_of_request_starves_whatever_the_others_hold()
    {
        _test.Fill(MemoryUse.Streams, _test.Anonymous);
        _budget.Overdraw(MemoryUse.Responses, _budget.ReservationBytesMax);
        MemoryUse[] others = [MemoryUse.Connections, MemoryUse.Streams, MemoryUse.Responses];

        Assert.All(
            Enum.GetValues<MemoryUse>().Except(others),
            use => Assert.Equal(_budget.ReserveBytes, _test.Fill(use, _test.Anonymous)));
    }

    /// <summary>With the default quota, every stored result for retries, and three members.</summary>
    [Theory]
    [InlineData(256)]
    [InlineData(512)]
    [InlineData(1_024)]
    [InlineData(16_384)]
    public void The_rows_of_the_memory_table_add_up_to_less_than_the_heap(long containerMiB)
    {
        var heapBytes = containerMiB * MiB / 4 * 3;
        var shares = new MemoryShares(heapBytes, QuotaBytes: heapBytes / 2);
        var budget = new TestBudget(hasAuth: false, ServerLimits.BudgetBytesOf(heapBytes)).Budget;

        budget.Resize(spareBytes: 0, freeBytes: 0, bufferBytes: 0);

        var clientBytes = budget.LimitOf(Pool.Connections) + budget.ReserveBytes + budget.RequestBytesMin;
        Assert.InRange(shares.StateBytes + shares.SessionBytes + clientBytes, 0, shares.SharedBytes(peers: 2));
    }

    [Fact]
    public void There_is_demand_once_clients_hold_a_reserve_or_wait_for_history()
    {
        var test = new TestBudget(hasAuth: false);
        var (budget, demand) = (test.Budget, test.Budget.WaitForDemandAsync());
        Assert.True(budget.TryReserve(MemoryUse.Streams, budget.ReserveBytes - 1, test.Anonymous));
        Assert.False(demand.IsCompleted);

        Assert.True(budget.TryReserve(MemoryUse.Requests, 1, test.Anonymous));
        Assert.True(demand.IsCompleted);
        Assert.True(budget.WaitForDemandAsync().IsCompleted);

        budget.Release(MemoryUse.Requests, 1, test.Anonymous);
        Assert.False(budget.WaitForDemandAsync().IsCompleted);
        budget.Resize(spareBytes: 100 * MiB, freeBytes: 0, bufferBytes: 0);
        Assert.True(budget.WaitForDemandAsync().IsCompleted);
    }

    [Fact]
    public void A_full_heap_takes_memory_from_clients_until_it_has_room_again()
    {
        var heap = new HeapLimit(_time);
        long[] withheld = [.. new[] { (672, 0), (724, 10), (624, 110), (576, 158) }.Select(step =>
        {
            heap.Measured(liveBytes: step.Item1 * MiB, unusedBytes: step.Item2 * MiB, bytesMax: 768 * MiB);
            return heap.UnaccountedBytes / MiB;
        })];

        Assert.Equal([0, 110, 110, 0], withheld);
    }

    [Fact]
    public void The_container_backstop_closes_nothing_in_a_process_below_its_limit() =>
        Assert.Equal(0, new ContainerLimit().ReclaimMemory(lentBytes: 1));

    [Fact]
    public void The_response_to_an_applied_write_is_never_refused()
    {
        _budget.Overdraw(MemoryUse.Responses, 16 * MiB);
        var memory = new RequestMemory(_budget, new DefaultHttpContext(), MemoryUse.Requests);
        Assert.Throws<OverloadedException>(() => memory.RequireResponse(MiB));
        Assert.Throws<ExceedsBudgetException>(() => memory.RequireResponse(100 * MiB));

        memory.MustRespond = true;
        memory.RequireResponse(MiB);
        Assert.Equal(17 * MiB, _budget.BytesOf(MemoryUse.Responses));
        memory.Dispose();
        Assert.Equal(16 * MiB, _budget.BytesOf(MemoryUse.Responses));
        Assert.False(memory.Response.TryGrow(10_000)); // A read that outlives its request leaks nothing.
    }

    [Theory]
    [InlineData(0, false, false)]
    [InlineData(0, true, true)]
    [InlineData(1_000, true, true)]
    [InlineData(70_000, true, false)]
    public void A_slow_transfer_is_aborted_only_while_memory_is_scarce(int rate, bool isScarce, bool isAborted)
    {
        var (http, lifetime) = (new DefaultHttpContext(), new Lifetime());
        http.Features.Set<IHttpRequestLifetimeFeature>(lifetime);
        _budget.Overdraw(MemoryUse.Bodies, isScarce ? 8 * MiB : 0);
        using (var deadline = new TransferDeadline(_budget, http, _test.Anonymous, MemoryUse.Bodies))
        {
            for (var second = 0; second < 10; second++)
            {
                deadline.Extend(rate);
                _time.FireTimers();
            }
        }

        _time.FireTimers(times: 10);
        Assert.Equal(isAborted, lifetime.IsAborted);
        Assert.Equal(isAborted ? 1 : 0, _budget.Shortages.RefusalsFor(LoadResource.Requests));
    }

    private sealed class Lifetime : IHttpRequestLifetimeFeature
    {
        public CancellationToken RequestAborted { get; set; }

        public bool IsAborted { get; private set; }

        public void Abort() => IsAborted = true;
    }
}
