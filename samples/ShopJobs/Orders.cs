using Kvorum.Client;

namespace ShopJobs;

internal sealed record Order(string Item, int Count);

/// <summary>An outbox: one transaction stores an order and enqueues its delivery, or does neither.</summary>
internal static class Orders
{
    public static void MapOrders(this WebApplication app) => app.MapPut("/orders/{id}", PlaceAsync);

    private static async Task<IResult> PlaceAsync(
        string id, Order order, DistributedDictionary<Order> orders, DistributedQueue<Delivery> deliveries,
        CancellationToken cancellationToken)
    {
        // The condition makes the request safe to repeat, also after an unknown outcome.
        var deliver = await deliveries.EnqueueStepAsync(new Delivery(order.Item, order.Count), cancellationToken);
        var place = new Transaction().If(orders.IsMissing(id)).Then(orders.SetStep(id, order), deliver);
        return (await orders.CommitAsync(place, cancellationToken)).Succeeded ? Results.Created() : Results.Conflict();
    }
}
