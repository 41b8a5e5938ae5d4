using System.Collections.Immutable;

namespace ShopLedger;

/// <summary>A command: moves money between accounts. Only the account "bank" may be overdrawn.</summary>
internal sealed record Transfer(string From, string To, int Amount);

/// <summary>The state machine. It knows nothing of Kvorum.</summary>
internal sealed record Ledger(ImmutableSortedDictionary<string, long> Balances)
{
    public static Ledger Empty { get; } = new(ImmutableSortedDictionary.Create<string, long>(StringComparer.Ordinal));

    /// <summary>
    /// Every copy runs this for every command, also when it replays them. It must depend only on its arguments, change
    /// nothing else, and refuse a command by its result instead of throwing.
    /// </summary>
    public static (Ledger State, bool Result) Apply(Ledger ledger, Transfer transfer)
    {
        var left = ledger.Balances.GetValueOrDefault(transfer.From) - transfer.Amount;
        if (transfer.Amount <= 0 || (left < 0 && transfer.From != "bank"))
        {
            return (ledger, false);
        }

        var balances = ledger.Balances.SetItem(transfer.From, left);
        return (new(balances.SetItem(transfer.To, balances.GetValueOrDefault(transfer.To) + transfer.Amount)), true);
    }
}
