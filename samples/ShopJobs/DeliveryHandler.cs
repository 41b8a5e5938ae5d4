using Kvorum.Client;

namespace ShopJobs;

internal sealed record Delivery(string Item, int Count);

/// <summary>Gives each delivery exactly one numbered receipt. Every copy of the application runs a worker.</summary>
internal sealed class DeliveryHandler(KvorumClient client, DistributedDictionary<Delivery> receipts)
    : IQueueHandler<Delivery>
{
    public async Task HandleAsync(TakenItem<Delivery> item, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(item.Value.Count);
        var number = await NextNumberAsync(cancellationToken);

        // One transaction removes the item and writes its result, so the result is written once.
        await item.CompleteAsync([receipts.SetStep($"{number}", item.Value)], cancellationToken);
    }

    private async Task<int> NextNumberAsync(CancellationToken cancel)
    {
        await using var held = await new DistributedLock(client, "numbering").AcquireAsync(cancel);
        var number = int.Parse((await client.GetAsync("last-number", cancel))?.Text ?? "0", provider: null) + 1;
        await held.PutAsync("last-number", $"{number}", cancel); // Refused if the lock was lost.
        return number;
    }
}
