namespace Kvorum.Server.Lab;

/// <summary>The combined effect of the active faults on one direction of a link.</summary>
internal sealed record LinkRule
{
    public static readonly LinkRule Free = new();

    public bool IsCut { get; private init; }

    public TimeSpan Delay { get; private init; }

    /// <summary>The fraction of messages to drop, from 0 to 1.</summary>
    public double DropShare { get; private init; }

    /// <summary>The bandwidth limit; null if there is none.</summary>
    public double? BytesPerSecond { get; private init; }

    /// <summary>The active drop-next faults, each of which drops a fixed number of messages.</summary>
    public IReadOnlyList<Fault> DropNext { get; private init; } = [];

    /// <summary>Whether messages are sent without delay.</summary>
    public bool IsAtOnce => Delay == TimeSpan.Zero && BytesPerSecond is null;

    public static LinkRule Of(IEnumerable<Fault> active, string from, string to)
    {
        var rule = Free;
        foreach (var fault in active.Where(fault => fault.IsOnLink(from, to)))
        {
            var amount = fault.Amount ?? 0;
            rule = fault.Kind switch
            {
                _ when fault.Kind == FaultKind.Delay =>
                    rule with { Delay = rule.Delay + TimeSpan.FromMilliseconds(amount) },
                _ when fault.Kind == FaultKind.Drop =>
                    rule with { DropShare = 1 - ((1 - rule.DropShare) * (1 - amount)) },
                _ when fault.Kind == FaultKind.Bandwidth =>
                    rule with { BytesPerSecond = Math.Min(rule.BytesPerSecond ?? double.MaxValue, amount) },
                _ when fault.Kind == FaultKind.DropNext => rule with { DropNext = [.. rule.DropNext, fault] },
                _ => rule with { IsCut = true },
            };
        }

        return rule;
    }
}
