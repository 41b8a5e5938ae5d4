using System.Text.Json.Nodes;

namespace Kvorum.Server.Lab;

/// <summary>
/// Asks the program that started the nodes to kill, pause or start them. Each request is one line of JSON, such as
/// <c>{"lab":"kill","node":"n3","owner":"page"}</c>.
/// </summary>
internal sealed class ProcessOwner(Action<string>? ask)
{
    public bool IsAvailable => ask is not null;

    /// <summary>Requests the pause or kill that a fault needs, if any.</summary>
    public void Do(Fault fault)
    {
        if (fault.Kind.NeedsOwner)
        {
            AskAll(fault.Kind == FaultKind.Pause ? "pause" : "kill", fault.Nodes, fault.Owner);
        }
    }

    public void AskAll(string action, IEnumerable<string> nodes, string owner)
    {
        foreach (var node in nodes)
        {
            Ask(action, node, owner);
        }
    }

    public void Ask(string action, string node, string owner) =>
        ask?.Invoke(new JsonObject { ["lab"] = action, ["node"] = node, ["owner"] = owner }.ToJsonString());
}
