namespace AspireShop;

/// <summary>Stores its items in Kvorum, with a reminder that empties it a day after the last change.</summary>
public sealed class Cart([PersistentState("items")] IPersistentState<HashSet<string>> items) : Grain, ICart, IRemindable
{
    private static readonly TimeSpan Lifetime = TimeSpan.FromDays(1);

    public async Task AddAsync(string item)
    {
        await this.RegisterOrUpdateReminder("expire", Lifetime, Lifetime);
        items.State.Add(item);
        await items.WriteStateAsync();
    }

    public Task<string[]> ListAsync() => Task.FromResult<string[]>([.. items.State.Order(StringComparer.Ordinal)]);

    public async Task ReceiveReminder(string reminderName, TickStatus status)
    {
        await items.ClearStateAsync();
        if (await this.GetReminder(reminderName) is { } reminder)
        {
            await this.UnregisterReminder(reminder);
        }
    }
}
