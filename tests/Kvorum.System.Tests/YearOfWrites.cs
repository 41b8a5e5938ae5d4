using System.Diagnostics;
using Kvorum.Client;

namespace Kvorum.SystemTests;

/// <summary>Overwrites, deletes and leased puts that average 500 bytes, on about 80 MB of live data.</summary>
/// <remarks>A quarter of the bytes are runs of zeros, which compress.</remarks>
/// <param name="batch">Writes per request.</param>
/// <param name="isSmall">The live data is about 2.5 MB.</param>
internal sealed class YearOfWrites(KvorumClient client, int batch, bool isSmall)
{
    private const int Callers = 256;

    private readonly Kind _small = new("small", isSmall ? 1_500 : 60_000, 0, 500);
    private readonly Kind _medium = new("medium", isSmall ? 150 : 7_000, 1_000, 9_000);
    private readonly Kind _large = new("large", isSmall ? 32 : 250, 20_000, isSmall ? 50_000 : 180_000);

    /// <summary>A request can pass the quota by its own size, so that must be a small share of the quota.</summary>
    private readonly int _fillBytesMax = isSmall ? 50_000 : 1_000_000;

    private readonly byte[] _noise =
        [.. Enumerable.Range(0, 4 << 20).Select(place => (byte)(place % 256 < 64 ? 0 : Random.Shared.Next(256)))];

    private long _requests;
    private long _lease;

    public Task FillAsync(CancellationToken cancel) => PutAllAsync([_small, _medium, _large], cancel);

    /// <summary>Adds a third as much history as there is live data, in few requests.</summary>
    public Task AgeAsync(CancellationToken cancel) => PutAllAsync([_large], cancel);

    /// <summary>Leased puts go to a new lease from now on, and the former one expires.</summary>
    public async Task ChangeLeaseAsync(CancellationToken cancel)
    {
        var (ttl, clock) = (TimeSpan.FromSeconds(3), Stopwatch.StartNew());
        try
        {
            Volatile.Write(ref _lease, await client.GrantFixedLeaseAsync(ttl, cancellationToken: cancel));
        }
        catch (KvorumUnavailableException e)
            when (clock.Elapsed >= ttl && e.Message.Contains("lease expired", StringComparison.Ordinal))
        {
            await ChangeLeaseAsync(cancel); // A restart delayed the response for longer than the lease lasts.
        }
    }

    /// <summary>Fails on the first write that is refused or times out.</summary>
    public Task WriteAsync(long count, CancellationToken cancel) => Parallel.ForAsync(
        0, count / batch,
        new ParallelOptions { MaxDegreeOfParallelism = Math.Max(16, Callers / batch), CancellationToken = cancel },
        async (_, token) =>
        {
            var request = Interlocked.Increment(ref _requests);
            while (!await TryCommitAsync(request, token))
            {
                await ChangeLeaseAsync(token);
            }
        });

    private Task PutAllAsync(Kind[] kinds, CancellationToken cancel) => Parallel.ForEachAsync(
        kinds.SelectMany(kind => Enumerable.Range(0, kind.Keys)
            .Select(key => Put(kind, key)).Chunk(Math.Min(100, _fillBytesMax / kind.BytesMax))),
        new ParallelOptions { MaxDegreeOfParallelism = 4, CancellationToken = cancel },
        async (steps, token) => await client.CommitAsync(new Transaction().Then(steps), cancellationToken: token));

    private async Task<bool> TryCommitAsync(long request, CancellationToken cancel)
    {
        var (transaction, first) = (new Transaction(), Random.Shared.Next(_small.Keys));
        for (var key = first; key < first + batch; key++)
        {
            transaction.Then(Random.Shared.Next(1_000) switch
            {
                0 => Put(_large, key),
                < 30 => Put(_medium, key),
                < 80 => Step.Delete($"{_small.Name}/{key % _small.Keys}"),
                < 110 => Step.Put($"leased/{request}/{key}", Noise(_small), Volatile.Read(ref _lease)),
                _ => Put(_small, key),
            });
        }

        try
        {
            return (await client.CommitAsync(transaction, cancellationToken: cancel)).Succeeded;
        }
        catch (KvorumRefusedException e) when (e.Message.Contains("lease", StringComparison.OrdinalIgnoreCase))
        {
            return false;
        }
    }

    private Step Put(Kind kind, int key) => Step.Put($"{kind.Name}/{key % kind.Keys}", Noise(kind));

    private ReadOnlyMemory<byte> Noise(Kind kind) => _noise.AsMemory(
        Random.Shared.Next(_noise.Length - kind.BytesMax), Random.Shared.Next(kind.BytesMin, kind.BytesMax));

    private sealed record Kind(string Name, int Keys, int BytesMin, int BytesMax);
}
