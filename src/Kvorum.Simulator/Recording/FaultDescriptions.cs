using System.Globalization;
using System.Text.Json;

namespace Kvorum.Simulator;

/// <summary>
/// A fault event in a recording (docs/layouts.md), with a description and the affected nodes or links.
/// </summary>
internal readonly record struct RecordedFault(string Id, string Kind, string Text)
{
    /// <summary>For a one-way cut, the nodes whose messages do not reach <see cref="To"/>.</summary>
    public IReadOnlyList<int> From { get; init; } = [];

    public IReadOnlyList<int> To { get; init; } = [];

    public IReadOnlyList<int> Nodes { get; init; } = [];

    /// <summary>Groups of nodes. The fault affects the links between the groups, in both directions.</summary>
    public IReadOnlyList<IReadOnlyList<int>> Groups { get; init; } = [];

    public decimal? Amount { get; init; }

    public void Write(Utf8JsonWriter json)
    {
        json.WriteString("id"u8, Id);
        json.WriteString("kind"u8, Kind);
        json.WriteString("text"u8, Text);
        WriteNames(json, "from", From);
        WriteNames(json, "to", To);
        WriteNames(json, "nodes", Nodes);
        if (Groups.Count > 0)
        {
            json.WriteStartArray("groups"u8);
            foreach (var group in Groups)
            {
                WriteNames(json, null, group);
            }

            json.WriteEndArray();
        }

        if (Amount is { } amount)
        {
            json.WriteNumber("amount"u8, amount);
        }
    }

    private static void WriteNames(Utf8JsonWriter json, string? field, IReadOnlyList<int> slots)
    {
        if (slots.Count == 0 && field is not null)
        {
            return;
        }

        if (field is null)
        {
            json.WriteStartArray();
        }
        else
        {
            json.WriteStartArray(field);
        }

        foreach (var slot in slots)
        {
            json.WriteStringValue(FaultDescriptions.Name(slot));
        }

        json.WriteEndArray();
    }
}

/// <summary>Describes planned faults for a recording.</summary>
internal static class FaultDescriptions
{
    public static string Name(int slot) => Text($"n{slot}");

    /// <summary>Whether the fault is shown as lasting for its duration, instead of as an instant.</summary>
    public static bool Lasts(Fault fault) => fault.Kind switch
    {
        FaultKind.CrashAtDiskOperation or FaultKind.CrashAfterSend or FaultKind.KillThenPowerLoss => false,
        FaultKind.SyncError => fault.Amount % 2 != 0,
        FaultKind.ReadError or FaultKind.SlowDisk or FaultKind.DiskFull or FaultKind.ClockDrift
            or FaultKind.NoSpace or FaultKind.OldLeaderReturns => true,
        _ => fault.Kind < FaultKind.SlowDisk,
    };

    /// <summary>Describes a planned event that is an operator's request; null for a real fault.</summary>
    public static string? Request(Fault fault) => fault.Kind switch
    {
        FaultKind.AddMember => "is asked to add a node",
        FaultKind.RemoveMember => "is asked to remove a node",
        FaultKind.ReplaceMember => "is asked to replace a node",
        FaultKind.TransferLeadership => "is asked to transfer leadership",
        FaultKind.UpdateMember => "is asked to change an address",
        FaultKind.MoveMember => "moves to another address",
        FaultKind.UpgradeNode => "or the next node with an old build is upgraded",
        FaultKind.RollBackNode => "is restarted with the old build",
        FaultKind.FinalizeUpgrade => "is asked to finalize the upgrade",
        FaultKind.TakeSnapshot => "is asked for a snapshot",
        _ => null,
    };

    /// <param name="count">The current number of nodes.</param>
    public static IEnumerable<RecordedFault> Of(Fault fault, int count)
    {
        var id = Text($"{fault.Number}");
        int[] all = [.. Enumerable.Range(1, count)];
        int[] group = [.. fault.Nodes.Order()];
        int[] rest = [.. all.Except(group)];
        return fault.Kind switch
        {
            FaultKind.OldLeaderReturns when group.Length == 0 => [], // There was no leader.
            // One side of the partition is empty, so no link is cut.
            FaultKind.Bridge when group.Length == 1 || rest.Length == 0 => [],
            FaultKind.MajoritiesRing => OfRing(id, all),
            FaultKind.OneWay when fault.Amount % 2 == 0 => [OfOneWay(id, group, rest)],
            FaultKind.OneWay => [OfOneWay(id, rest, group)],
            < FaultKind.Crash => [OfLinks(id, fault, group, rest)],
            _ => [OfNode(id, fault) with { Nodes = fault.Kind is FaultKind.PowerLoss ? all : group }],
        };
    }

    /// <summary>
    /// Describes the links between a node and the majority that remain cut after the majority's faults have ended.
    /// </summary>
    public static IEnumerable<RecordedFault> OfLeftBroken(
        int node, IReadOnlyList<int> majority, bool isMute, bool isDeaf)
    {
        if (isMute)
        {
            yield return OfOneWay($"left-{Name(node)}-mute", [node], majority);
        }

        if (isDeaf)
        {
            yield return OfOneWay($"left-{Name(node)}-deaf", majority, [node]);
        }
    }

    private static RecordedFault OfOneWay(string id, IReadOnlyList<int> from, IReadOnlyList<int> to) =>
        new(id, "cut", $"messages from {List(from)} do not reach {List(to)}")
        {
            From = from,
            To = to,
        };

    /// <summary>
    /// Describes a ring partition, in which each node reaches just enough neighbours to form a majority.
    /// </summary>
    private static IEnumerable<RecordedFault> OfRing(string id, int[] all)
    {
        foreach (var node in all)
        {
            int[] far =
            [
                .. all.Where(other =>
                    Math.Min(Math.Abs(other - node), all.Length - Math.Abs(other - node)) > ((all.Length / 2) + 1) / 2),
            ];
            if (far.Length > 0)
            {
                yield return OfOneWay($"{id}-{Name(node)}", [node], far);
            }
        }
    }

    private static RecordedFault OfLinks(string id, Fault fault, int[] group, int[] rest)
    {
        if (fault.Kind is FaultKind.ClientCut)
        {
            return new RecordedFault(id, "clients", $"clients cannot reach {List(group)}") { Nodes = group };
        }

        if (fault.Kind is FaultKind.Bridge)
        {
            var bridge = fault.Nodes[0];
            int[] side = [.. group.Where(node => node != bridge)];
            return new RecordedFault(id, "partition", $"{Apart(side, rest)}; {Name(bridge)} reaches all nodes")
            {
                Groups = [side, rest],
            };
        }

        var here = List(group);
        var (kind, text, amount) = fault.Kind switch
        {
            FaultKind.Flap => ("partition", $"the links between {here} and the others flap", (decimal?)null),
            FaultKind.HalfOpen => ("partition", $"{Apart(group, rest)}, but their connections stay open", null),
            FaultKind.SlowLink => (
                "delay", Text($"messages between {here} and the others take about {fault.Amount / 1000} ms longer"),
                fault.Amount / 1000m),
            FaultKind.CorruptFrame => ("drop", $"some messages between {here} and the others arrive damaged", 0.05m),
            _ => ("partition", Apart(group, rest), null),
        };
        return new RecordedFault(id, kind, text) { Groups = [group, rest], Amount = amount };
    }

    private static RecordedFault OfNode(string id, Fault fault)
    {
        var node = List([.. fault.Nodes.Order()]);
        var (kind, text) = fault.Kind switch
        {
            FaultKind.Crash => ("kill", fault.Amount % 2 == 0 ? $"{node} crashes" : $"{node} loses power"),
            FaultKind.CrashAtDiskOperation => (
                "kill", Text($"{node} will lose power in the middle of writing, {fault.Amount} operations from now")),
            FaultKind.CrashAfterSend => ("kill", Text($"{node} will crash after {fault.Amount} more messages")),
            FaultKind.KillThenPowerLoss => ("kill", $"{node} will be killed, and lose power while it recovers"),
            FaultKind.Pause => ("pause", $"{node} is paused"),
            FaultKind.Starve => ("pause", $"{node} gets little processor time"),
            FaultKind.SlowApply => ("pause", $"{(fault.Amount % 2 == 0 ? node : "every node")} applies slowly"),
            FaultKind.RestartLoop => ("kill", $"{node} crashes repeatedly"),
            FaultKind.PowerLoss => ("kill", "all nodes lose power"),
            FaultKind.GracefulStop => ("stop", $"{node} shuts down gracefully"),
            FaultKind.SlowDisk => ("slow-disk", Text($"each sync of {node} takes {fault.Amount / 1000} ms longer")),
            FaultKind.SyncError => ("failing-disk", $"the disk of {node} fails to sync"),
            FaultKind.ReadError => ("failing-disk", $"the disk of {node} fails to read"),
            FaultKind.DiskFull or FaultKind.NoSpace => ("full-disk", $"the disk of {node} is full"),
            FaultKind.BitRot => ("damaged-disk", $"the disk of {node} corrupts data"),
            FaultKind.MisdirectedWrite => ("damaged-disk", $"the disk of {node} puts a write in the wrong place"),
            FaultKind.LostWrite => ("damaged-disk", $"the disk of {node} silently loses a write"),
            FaultKind.WipedDirectory => ("damaged-disk", $"the data directory of {node} is deleted"),
            FaultKind.OldBackup => ("damaged-disk", $"an old copy of the data directory of {node} is restored"),
            FaultKind.TornTail => ("damaged-disk", $"the end of the log of {node} is lost"),
            FaultKind.StaleWrite => ("damaged-disk", $"the disk of {node} has an old write where the newest should be"),
            FaultKind.WipedMajority => ("damaged-disk", $"the data directories of {node} are deleted"),
            FaultKind.RottenCopies => ("damaged-disk", $"every copy of the log is corrupted: on {node}"),
            FaultKind.ClockDrift => (
                "clock", Text($"the clock of {node} runs at {100 + (fault.Amount / 10_000)} % of normal speed")),
            FaultKind.ClockJump => ("clock", Text($"the clock of {node} jumps forward by {fault.Amount / 1000} ms")),
            FaultKind.OldLeaderReturns => ("isolate", $"{node}, the leader, is cut off from all others"),
            _ => ("other", $"{fault.Kind} on {node}"),
        };
        return new RecordedFault(id, kind, text);
    }

    private static string Apart(int[] group, int[] rest) =>
        $"{List(group)} {(group.Length == 1 ? "is" : "are")} cut off from {List(rest)}";

    private static string List(IReadOnlyList<int> slots) => slots.Count switch
    {
        0 => "nobody",
        1 => Name(slots[0]),
        _ => $"{string.Join(", ", slots.Take(slots.Count - 1).Select(Name))} and {Name(slots[^1])}",
    };

    private static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);
}
