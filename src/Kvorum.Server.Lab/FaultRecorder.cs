using System.Text.Json;
using Kvorum.Node;
using Kvorum.Server.Documents;

namespace Kvorum.Server.Lab;

/// <summary>Records the start and end of faults, and the messages they drop, in the node's recording.</summary>
internal sealed class FaultRecorder(string node, Recording recording)
{
    private Fault[] _recorded = [];

    /// <summary>
    /// Records the faults concerning this node that started or ended since the last call. Not thread-safe.
    /// </summary>
    public void Record(IEnumerable<Fault> faults)
    {
        Fault[] active = [.. faults.Where(fault => fault.Concerns(node))];
        foreach (var ended in _recorded.Where(fault => !active.Any(fault.IsSame)))
        {
            recording.Add("healed", json => json.WriteString("id"u8, ended.Id));
        }

        foreach (var begun in active.Where(fault => !_recorded.Any(fault.IsSame)))
        {
            recording.Add("fault", json => Write(json, begun));
        }

        _recorded = active;
    }

    public void RecordLost(string from, string to, int count)
    {
        if (count > 0)
        {
            recording.Add("lost", json =>
            {
                json.WriteString("from"u8, from);
                json.WriteString("to"u8, to);
                json.WriteNumber("count"u8, count);
            });
        }
    }

    private static void Write(Utf8JsonWriter json, Fault fault)
    {
        json.WriteString("id"u8, fault.Id);
        json.WriteString("kind"u8, fault.Kind.Name);
        json.WriteString("text"u8, fault.Text);
        ServerJson.Write(json, "from", fault.From);
        ServerJson.Write(json, "to", fault.To);
        ServerJson.Write(json, "nodes", fault.Nodes);
        if (fault.Groups.Count > 0)
        {
            json.WritePropertyName("groups");
            JsonSerializer.Serialize(json, fault.Groups, LabJson.Default.IReadOnlyListIReadOnlyListString);
        }

        if (fault.Amount is { } amount)
        {
            json.WriteNumber("amount"u8, amount);
        }

        json.WriteString("owner"u8, fault.Owner);
        ServerJson.Write(json, "until", fault.Until?.ToUnixTimeMilliseconds());
    }
}
