using System.Globalization;

namespace Kvorum.Server.Lab;

/// <summary>The type of target that a fault applies to.</summary>
internal enum FaultTarget
{
    /// <summary>The fault applies to the one-way network links from one set of nodes to another.</summary>
    Links = 0,

    Nodes = 1,

    /// <summary>The fault applies to the network links between groups of nodes, in both directions.</summary>
    Groups = 2,
}

/// <summary>The valid range of a fault's numeric parameter.</summary>
/// <param name="Default">Null if the parameter is required.</param>
internal sealed record FaultAmount(string Expected, double Min, double Max, double? Default = null)
{
    /// <summary>Whether the parameter must be an integer.</summary>
    public bool IsInteger { get; init; }

    public bool Holds(double amount) =>
        amount >= Min && amount <= Max && (!IsInteger || amount == Math.Floor(amount));
}

/// <summary>A kind of fault, with its name, type of target and description.</summary>
/// <param name="Text">The description's format string: {0} is the target and {1} the amount.</param>
/// <param name="Amount">Null if the kind has no parameter.</param>
internal sealed record FaultKind(string Name, FaultTarget Target, string Text, FaultAmount? Amount = null)
{
    /// <summary>
    /// Drops every message but leaves the connections open, like a firewall that silently discards packets.
    /// </summary>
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

    /// <summary>Drops a given number of messages, and then ends.</summary>
    public static readonly FaultKind DropNext = new(
        "drop-next", FaultTarget.Links, "drops the next {1} messages {0}",
        new("a whole number from 1 to 1000", 1, 1000, Default: 1) { IsInteger = true });

    public static readonly FaultKind Isolate = new("isolate", FaultTarget.Nodes, "isolates {0}");

    public static readonly FaultKind Partition = new("partition", FaultTarget.Groups, "splits {0}");

    public static readonly FaultKind SlowDisk = new(
        "slow-disk", FaultTarget.Nodes, "slows each sync of {0} by {1} ms",
        new("milliseconds from 0 to 60000", 0, 60_000));

    /// <summary>The next sync fails, and the node stops by itself.</summary>
    public static readonly FaultKind FailingDisk = new(
        "failing-disk", FaultTarget.Nodes, "fails the next sync of {0}");

    public static readonly FaultKind FullDisk = new("full-disk", FaultTarget.Nodes, "fills the disk of {0}");

    /// <summary>
    /// Changes the speed of a node's clock by a factor. The factor is limited to 3, because a node processes at most
    /// three Raft ticks each time it checks the clock.
    /// </summary>
    public static readonly FaultKind Clock = new(
        "clock", FaultTarget.Nodes, "runs the election clock of {0} {1} times as fast",
        new("a factor from 0.05 to 3", 0.05, 3));

    /// <summary>Stops the node's Raft, while its HTTP server stays up.</summary>
    public static readonly FaultKind Stop = new("stop", FaultTarget.Nodes, "stops {0}");

    /// <summary>
    /// Suspends a node's process. Like <see cref="Kill"/>, this fault is carried out by the supervisor of the node
    /// processes (<see cref="ProcessOwner"/>).
    /// </summary>
    public static readonly FaultKind Pause = new("pause", FaultTarget.Nodes, "pauses {0}");

    public static readonly FaultKind Kill = new("kill", FaultTarget.Nodes, "kills {0}");

    public static IReadOnlyList<FaultKind> All { get; } =
    [
        Cut, Delay, Drop, Bandwidth, DropNext, Isolate, Partition, SlowDisk, FailingDisk, Clock, Stop, Pause, Kill,
        FullDisk,
    ];

    /// <summary>Whether the fault must be carried out by the program that started the nodes' processes.</summary>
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
