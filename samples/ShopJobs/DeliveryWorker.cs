using Kvorum.Client;

namespace ShopJobs;

internal sealed record Delivery(string Item, int Count);

/// <summary>Gives each delivery exactly one numbered receipt. Every copy of the application runs a worker.</summary>
internal sealed partial class DeliveryWorker(
    KvorumClient client, DistributedQueue<Delivery> queue, DistributedDictionary<Delivery> receipts,
    ILogger<DeliveryWorker> logger) : BackgroundService
{
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (true)
        {
            // This waits through an outage. Disposing an item that was not completed counts as a failed attempt.
            await using var taken = await queue.TakeAsync(stoppingToken);
            using var work = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, taken.Lost);
            try
            {
                ArgumentOutOfRangeException.ThrowIfNegativeOrZero(taken.Value.Count);
                var number = await NextNumberAsync(work.Token);

                // One transaction removes the item and writes its result, so the result is written once.
                await taken.CompleteAsync([receipts.SetStep($"{number}", taken.Value)], work.Token);
            }
            catch (Exception error) when (!stoppingToken.IsCancellationRequested)
            {
                LogFailure(taken.Attempt, taken.Value, error.Message);
            }
        }
    }

    private async Task<int> NextNumberAsync(CancellationToken cancel)
    {
        await using var held = await new DistributedLock(client, "numbering").AcquireAsync(cancel);
        var number = int.Parse((await client.GetAsync("last-number", cancel))?.Text ?? "0", provider: null) + 1;
        await held.PutAsync("last-number", $"{number}", cancel); // Refused if the lock was lost.
        return number;
    }

    [LoggerMessage(LogLevel.Warning, "Attempt {Attempt} of {Delivery} failed: {Problem}")]
    private partial void LogFailure(long attempt, Delivery delivery, string problem);
}
