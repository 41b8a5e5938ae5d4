using System.Globalization;

namespace Kvorum.Server.Lab;

/// <summary>What a fault is done to.</summary>
internal enum FaultTarget
{
    /// <summary>The way from each of some nodes to each of others, in that direction.</summary>
    Links = 0,

    Nodes = 1,

    /// <summary>The links between groups of nodes, in both directions.</summary>
    Groups = 2,
}

/// <summary>The number that goes with a fault.</summary>
/// <param name="Default">Null: it must be given.</param>
internal sealed record FaultAmount(string Expected, double Min, double Max, double? Default = null)
{
    /// <summary>It counts something.</summary>
    public bool IsWhole { get; init; }

    public bool Holds(double amount) =>
        amount >= Min && amount <= Max && (!IsWhole || amount == Math.Floor(amount));
}

/// <summary>A kind of fault: its name, what it is done to, how it is told to people.</summary>
/// <param name="Text">The sentence, with the target and the amount in their places.</param>
/// <param name="Amount">Null: it has none.</param>
internal sealed record FaultKind(string Name, FaultTarget Target, string Text, FaultAmount? Amount = null)
{
    /// <summary>Every message is lost; the connections stay, as behind a firewall that says nothing.</summary>
    public static readonly FaultKind Cut = new("cut", FaultTarget.Links, "cuts {0}");

    public static readonly FaultKind Delay = new(
        "delay", FaultTarget.Links, "delays {0} by {1} ms",
        new("milliseconds from 0 to 60000", 0, 60_000));

    public static readonly FaultKind Drop = new(
        "drop", FaultTarget.Links, "drops {1} of the messages {0}",
        new("a fraction from 0 to 1", 0, 1));

    public static readonly FaultKind Bandwidth = new(
        "bandwidth", FaultTarget.Links, "limits {0} to {1} bytes/s",
        new("bytes per second from 100 to 1000000000", 100, 1_000_000_000));

    /// <summary>Ends by itself once it has dropped them.</summary>
    public static readonly FaultKind DropNext = new(
        "drop-next", FaultTarget.Links, "drops the next {1} messages {0}",
        new("a whole number from 1 to 1000", 1, 1000, Default: 1) { IsWhole = true });

    public static readonly FaultKind Isolate = new("isolate", FaultTarget.Nodes, "isolates {0}");

    public static readonly FaultKind Partition = new("partition", FaultTarget.Groups, "splits {0}");

    public static readonly FaultKind SlowDisk = new(
        "slow-disk", FaultTarget.Nodes, "slows each sync of {0} by {1} ms",
        new("milliseconds from 0 to 60000", 0, 60_000));

    /// <summary>The next sync fails, and the node stops by itself.</summary>
    public static readonly FaultKind FailingDisk = new(
        "failing-disk", FaultTarget.Nodes, "fails the next sync of {0}");

    public static readonly FaultKind FullDisk = new("full-disk", FaultTarget.Nodes, "fills the disk of {0}");

    /// <summary>A node counts at most three ticks at once, so a faster clock would not run faster.</summary>
    public static readonly FaultKind Clock = new(
        "clock", FaultTarget.Nodes, "runs the election clock of {0} {1} times as fast",
        new("a factor from 0.05 to 3", 0.05, 3));

    /// <summary>Raft stops, HTTP stays up.</summary>
    public static readonly FaultKind Stop = new("stop", FaultTarget.Nodes, "stops {0}");

    /// <summary>By the owner of the processes, as <see cref="Kill"/>.</summary>
    public static readonly FaultKind Pause = new("pause", FaultTarget.Nodes, "pauses {0}");

    public static readonly FaultKind Kill = new("kill", FaultTarget.Nodes, "kills {0}");

    public static IReadOnlyList<FaultKind> All { get; } =
    [
        Cut, Delay, Drop, Bandwidth, DropNext, Isolate, Partition, SlowDisk, FailingDisk, Clock, Stop, Pause, Kill,
        FullDisk,
    ];

    /// <summary>Done by whoever started the processes, not by a node.</summary>
    public bool NeedsOwner => this == Pause || this == Kill;

    public static FaultKind? Find(string name) => All.FirstOrDefault(kind => kind.Name == name);

    public string Describe(string target, double? amount)
    {
        if (this == DropNext && amount is 1)
        {
            return $"drops the next message {target}";
        }

        var text = this == Drop
            ? string.Create(CultureInfo.InvariantCulture, $"{100 * amount:0.##} %")
            : string.Create(CultureInfo.InvariantCulture, $"{amount:0.###}");
        return string.Format(CultureInfo.InvariantCulture, Text, target, text);
    }
}
