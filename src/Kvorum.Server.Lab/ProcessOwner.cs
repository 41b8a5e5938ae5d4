using System.Text.Json.Nodes;

namespace Kvorum.Server.Lab;

/// <summary>
/// Asks the program that started the nodes to kill, pause or start them. Each request is one line of JSON, such as
/// <c>{"lab":"kill","node":"n3","owner":"page"}</c>.
/// </summary>
/// <param name="own">This node's name.</param>
internal sealed class ProcessOwner(Action<string>? ask, string own)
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

    /// <summary>Names this node last, because it can ask for nothing more once it is killed or paused.</summary>
    public void AskAll(string action, IEnumerable<string> nodes, string owner)
    {
        foreach (var node in nodes.OrderBy(node => node == own))
        {
            Ask(action, node, owner);
        }
    }

    public void Ask(string action, string node, string owner) =>
        ask?.Invoke(new JsonObject { ["lab"] = action, ["node"] = node, ["owner"] = owner }.ToJsonString());
}
