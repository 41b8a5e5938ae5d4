namespace Kvorum.Orleans.Tests;

public interface IJournalGrain : IGrainWithStringKey
{
    /// <summary>Safe to repeat after a failure.</summary>
    Task AppendAsync(string entry);

    /// <summary>Reads from storage, not from the activation's memory.</summary>
    Task<string[]> ReadAsync();

    Task<int> SiloPortAsync();

    Task RemindAsync();

    Task<DateTime> RemindedAtAsync();
}

public sealed class Journal
{
    public List<string> Entries { get; init; } = [];
}

public sealed class JournalGrain([PersistentState("journal")] IPersistentState<Journal> state, ILocalSiloDetails silo)
    : Grain, IJournalGrain, IRemindable
{
    public static readonly TimeSpan ReminderPeriod = TimeSpan.FromMilliseconds(500);

    private DateTime _remindedAt;

    public Task AppendAsync(string entry)
    {
        if (!state.State.Entries.Contains(entry))
        {
            state.State.Entries.Add(entry);
        }

        return state.WriteStateAsync();
    }

    public async Task<string[]> ReadAsync()
    {
        await state.ReadStateAsync();
        return [.. state.State.Entries];
    }

    public Task<int> SiloPortAsync() => Task.FromResult(silo.SiloAddress.Endpoint.Port);

    public Task RemindAsync() => this.RegisterOrUpdateReminder("tick/時", TimeSpan.Zero, ReminderPeriod);

    public Task<DateTime> RemindedAtAsync() => Task.FromResult(_remindedAt);

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        Assert.Equal("tick/時", reminderName);
        _remindedAt = DateTime.UtcNow;
        return Task.CompletedTask;
    }
}
