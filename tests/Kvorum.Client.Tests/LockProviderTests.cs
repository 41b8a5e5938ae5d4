using System.Runtime.CompilerServices;
using Medallion.Threading;

namespace Kvorum.Client.Tests;

/// <summary>DistributedLock.Core's contract. The two providers stand for two processes.</summary>
[Collection(ClusterCollection.Name)]
public sealed class LockProviderTests : IDisposable
{
    private readonly string _prefix = $"provider-{Guid.NewGuid():N}/";
    private readonly KvorumClient _client;
    private readonly KvorumClient _otherClient;
    private readonly KvorumDistributedSynchronizationProvider _mine;
    private readonly KvorumDistributedSynchronizationProvider _theirs;

    public LockProviderTests(ClusterFixture nodes)
    {
        _client = nodes.Client;
        _otherClient = ClusterFixture.Connect(nodes.Cluster);
        _mine = Provider(_client);
        _theirs = Provider(_otherClient);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_held_lock_times_others_out_and_they_leave_nothing_behind(bool isSameClient)
    {
        IDistributedLockProvider other = isSameClient ? _mine : _theirs;
        var brief = TimeSpan.FromMilliseconds(20);
        var held = _mine.AcquireLock("a");

        Assert.Null(other.TryAcquireLock("a"));
        Assert.Null(await other.TryAcquireLockAsync("a", brief));
        Assert.Throws<TimeoutException>(() => other.AcquireLock("a", TimeSpan.Zero));
        await Assert.ThrowsAsync<TimeoutException>(async () => await other.AcquireLockAsync("a", brief));
        Assert.Equal(1, await KeyCountAsync("lock/"));

        var lost = held.HandleLostToken;
        held.Dispose();
        await held.DisposeAsync();
        Assert.Equal(0, await KeyCountAsync("lock/"));
        Assert.False(lost.IsCancellationRequested);
        Assert.Throws<ObjectDisposedException>(() => held.HandleLostToken);
        await using var next = await other.TryAcquireLockAsync("a");
        Assert.NotNull(next);
    }

    [Fact]
    public async Task A_cancelled_waiter_leaves_nothing_behind_and_the_next_one_moves_up()
    {
        using var cancel = new CancellationTokenSource();
        var held = await _mine.CreateLock("a").AcquireAsync();
        var cancelled = _theirs.CreateLock("a").AcquireAsync(cancellationToken: cancel.Token).AsTask();
        var patient = _theirs.CreateLock("a").AcquireAsync().AsTask();
        await KeyCountIsAsync("lock/", 2);

        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        Assert.ThrowsAny<OperationCanceledException>(() => _mine.TryAcquireLock("free", default, cancel.Token));
        Assert.False(patient.IsCompleted);
        await held.DisposeAsync();
        await (await patient.WaitAsync(Wait.Usual)).DisposeAsync();

        Assert.Equal(0, await KeyCountAsync("lock/"));
    }

    [Fact]
    public async Task Contenders_exclude_each_other_while_some_give_up_and_tokens_rise()
    {
        var (inside, tokens) = (0, new List<long>());
        await Task.WhenAll(Enumerable.Range(0, 12).Select(caller => Task.Run(async () =>
        {
            var shared = (caller % 2 == 0 ? _mine : _theirs).CreateLock("a");
            for (var i = 0; i < 10; i++)
            {
                using var cancel = new CancellationTokenSource(caller % 3 == 1 ? i : Timeout.Infinite);
                var timeout = TimeSpan.FromMilliseconds(caller % 3 == 2 ? i : Timeout.Infinite);
                var asking = shared.TryAcquireAsync(timeout, cancel.Token).AsTask();
                await Task.WhenAny(asking);
                await using var held = asking.IsCanceled ? null : await asking;
                if (held is not null)
                {
                    Assert.Equal(1, Interlocked.Increment(ref inside));
                    Assert.True((await _client.CommitAsync(new Transaction().If(held.IsHeld))).Succeeded);
                    tokens.Add(held.FencingToken);
                    Interlocked.Decrement(ref inside);
                }
            }
        }))).WaitAsync(2 * Wait.Usual);

        Assert.InRange(tokens.Count, 40, 120);
        Assert.Equal(tokens.Distinct().Order(), tokens);
        Assert.Equal(0, await KeyCountAsync("lock/"));
    }

    [Fact]
    public async Task A_hand_over_within_a_client_is_one_write_and_keeps_the_order()
    {
        var held = await _mine.CreateLock("a").AcquireAsync();
        var waiters = Enumerable.Range(0, 10).Select(_ => _mine.CreateLock("a").AcquireAsync().AsTask()).ToList();
        foreach (var waiter in waiters)
        {
            var key = Assert.Single(await KeysAsync("lock/"));
            await held.DisposeAsync();
            held = await waiter.WaitAsync(Wait.Usual);

            var before = new ReadOptions { AtRevision = held.FencingToken - 1 };
            Assert.Equal(key, await _client.GetAsync(key.Key, before));
            Assert.Equal(key.LeaseId, Assert.Single(await KeysAsync("lock/")).LeaseId);
        }

        await held.DisposeAsync();
    }

    [Fact]
    public async Task A_semaphore_admits_its_count_whichever_holder_leaves()
    {
        var asked = Enumerable.Range(0, 4).Select(_ => _mine.CreateSemaphore("s", 3).TryAcquireAsync().AsTask());
        var tickets = await Task.WhenAll(asked);
        Assert.Equal([true, true, true, false], tickets.Select(ticket => ticket is not null));
        Assert.Null(_theirs.TryAcquireSemaphore("s", 3));

        var waiting = _theirs.AcquireSemaphoreAsync("s", 3).AsTask();
        await KeyCountIsAsync("semaphore/", 4);
        tickets[0]?.Dispose();
        await using var admitted = await waiting.WaitAsync(Wait.Usual);

        Assert.Null(_mine.TryAcquireSemaphore("s", 3));
        Array.ForEach(tickets, ticket => ticket?.Dispose());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Readers_share_and_a_waiting_writer_keeps_new_readers_out(bool isSameClient)
    {
        IDistributedReaderWriterLockProvider other = isSameClient ? _mine : _theirs;
        var first = _mine.AcquireReadLock("rw");
        var second = await other.TryAcquireReadLockAsync("rw");
        Assert.NotNull(second);
        Assert.Null(other.TryAcquireWriteLock("rw"));

        var writing = other.AcquireWriteLockAsync("rw").AsTask();
        await KeyCountIsAsync("reader-writer-lock/", 3);
        Assert.Null(_mine.TryAcquireReadLock("rw"));
        second.Dispose();
        Assert.Null(await other.TryAcquireWriteLockAsync("rw"));
        Assert.False(writing.IsCompleted);
        first.Dispose();
        var writer = await writing.WaitAsync(Wait.Usual);

        var reading = Task.WhenAll(
            _mine.AcquireReadLockAsync("rw").AsTask(), other.AcquireReadLockAsync("rw").AsTask());
        Assert.Null(_mine.TryAcquireWriteLock("rw"));
        Assert.False(reading.IsCompleted);
        writer.Dispose();
        Array.ForEach(await reading.WaitAsync(Wait.Usual), reader => reader.Dispose());
    }

    [Fact]
    public async Task Different_names_and_kinds_never_collide()
    {
        string[] names =
        [
            "", "/", "a", "A", "a/", "a/b", "a%2Fb", "a\0", "замок", "锁", "🔒", "\u00E9", "e\u0301", "\uD800", "\uDC00",
            "\uFFFD", "%uD800", new('/', 1024), new('я', 100_000), new string('я', 99_999) + "Я",
            .. Enumerable.Range(0, 40).Select(i => $"{i}"), // Several batches.
        ];

        var held = await TryAllAsync(_mine);
        var refused = await TryAllAsync(_theirs);

        Assert.All(held, Assert.NotNull);
        Assert.All(refused, Assert.Null);
        await Task.WhenAll(held.Select(handle => handle!.DisposeAsync().AsTask())); // None is null.

        Task<IDistributedSynchronizationHandle?[]> TryAllAsync(KvorumDistributedSynchronizationProvider provider) =>
            Task.WhenAll(names.SelectMany(name => new[]
            {
                provider.TryAcquireLockAsync(name).AsTask(),
                provider.TryAcquireSemaphoreAsync(name, 1).AsTask(),
                provider.TryAcquireWriteLockAsync(name).AsTask(),
            }));
    }

    [Fact]
    public async Task A_callback_that_blocks_or_throws_hides_no_other_loss()
    {
        var release = new TaskCompletionSource();
        var held = await Task.WhenAll(Enumerable.Range(0, 200).Select(i => _mine.AcquireLockAsync($"{i}").AsTask()));
        var tokens = held.Select(handle => handle.HandleLostToken).ToList();
        tokens[..20].ForEach(token => token.Register(() => release.Task.Wait(2 * Wait.Usual)));
        tokens[20..40].ForEach(token => token.Register(() => throw new InvalidOperationException()));

        await _client.RevokeLeaseAsync((await KeysAsync("lock/"))[0].LeaseId);

        await Wait.UntilAsync("all losses", Wait.Usual, () => tokens.All(token => token.IsCancellationRequested));
        release.SetResult();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_revoked_lease_or_deleted_key_fires_the_token_and_the_client_recovers(bool revokes)
    {
        var held = await _mine.CreateLock("a").AcquireAsync();
        var lost = held.HandleLostToken;
        var waiting = _mine.CreateLock("a").AcquireAsync().AsTask();
        var key = Assert.Single(await KeysAsync("lock/"));

        Assert.True(await (revokes ? _client.RevokeLeaseAsync(key.LeaseId) : _client.DeleteAsync(key.Key)));

        await using var next = await waiting.WaitAsync(Wait.Usual);
        Assert.True(lost.IsCancellationRequested);
        Assert.True(next.FencingToken > held.FencingToken);
        Assert.False((await _client.CommitAsync(new Transaction().If(held.IsHeld))).Succeeded);
        await held.DisposeAsync(); // Its key may have been reused.
        Assert.True((await _client.CommitAsync(new Transaction().If(next.IsHeld))).Succeeded);
    }

    [Fact]
    public async Task An_abandoned_handle_is_released()
    {
        Abandon();
        await Wait.UntilAsync("the release", Wait.Usual, async () =>
        {
            GC.Collect();
            return await KeyCountAsync("lock/") == 0;
        });
    }

    [Fact]
    public async Task Closing_the_client_ends_its_waits()
    {
        await using var held = await _mine.CreateLock("a").AcquireAsync();
        var waiting = _theirs.CreateLock("a").AcquireAsync().AsTask();
        await KeyCountIsAsync("lock/", 2);

        _otherClient.Dispose();

        await Assert.ThrowsAsync<ObjectDisposedException>(() => waiting.WaitAsync(Wait.Usual));
    }

    [Fact]
    public void Wrong_arguments_are_named()
    {
        Refused("Expiry", () => new KvorumDistributedLock("a", _client, options => options.Expiry(TimeSpan.Zero)));
        Refused("KeyPrefix", () => new KvorumDistributedSynchronizationProvider(_client, all => all.KeyPrefix("")));
        Refused("maxCount", () => new KvorumDistributedSemaphore("a", 0, _client));
        Refused("timeout", () => _mine.TryAcquireLock("a", TimeSpan.FromSeconds(-2)));
        Refused("timeout", () => _mine.AcquireLock("a", TimeSpan.MaxValue));
        foreach (var timeout in (TimeSpan[])[TimeSpan.FromSeconds(-2), TimeSpan.FromSeconds(int.MaxValue)])
        {
            // At the call, not in the task.
            Refused("timeout", () => _mine.CreateLock("a").AcquireAsync(timeout).AsTask());
            Refused("timeout", () => _mine.AcquireLockAsync("a", timeout).AsTask());
            Refused("timeout", () => _mine.TryAcquireLockAsync("a", timeout).AsTask());
            Refused("timeout", () => _mine.AcquireSemaphoreAsync("a", 1, timeout).AsTask());
            Refused("timeout", () => _mine.TryAcquireSemaphoreAsync("a", 1, timeout).AsTask());
            Refused("timeout", () => _mine.AcquireReadLockAsync("a", timeout).AsTask());
            Refused("timeout", () => _mine.TryAcquireWriteLockAsync("a", timeout).AsTask());
        }

        static void Refused(string naming, Func<object?> call) =>
            Assert.Contains(naming, Assert.ThrowsAny<ArgumentException>(call).Message, StringComparison.Ordinal);
    }

    public void Dispose() => _otherClient.Dispose();

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void Abandon() => Assert.NotNull(_mine.TryAcquireLock("a"));

    /// <summary>Its leases outlast any stall of the machine.</summary>
    private KvorumDistributedSynchronizationProvider Provider(KvorumClient client) =>
        new(client, options => options.KeyPrefix(_prefix).Expiry(TimeSpan.FromHours(1)));

    private async Task<IReadOnlyList<KeyValue>> KeysAsync(string kind) =>
        (await _client.ListAsync(KeyRange.Prefix(_prefix + kind))).Items;

    private async Task<int> KeyCountAsync(string kind) => (await KeysAsync(kind)).Count;

    private Task KeyCountIsAsync(string kind, int count) =>
        Wait.UntilAsync($"{count} keys", Wait.Usual, async () => await KeyCountAsync(kind) == count);
}
