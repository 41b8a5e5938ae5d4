using System.Text.Json;
using Kvorum.Server;

namespace Kvorum.Commands.Lab;

/// <summary>Reads the responses of a node's lab.</summary>
internal static class LabResponse
{
    /// <exception cref="CommandFailedException">The body is not such a document.</exception>
    public static T Read<T>(byte[] body)
    {
        try
        {
            var document = ServerJson.Read<T>(body);
            return document is LabView view && view.Nodes.Concat<object?>(view.Faults).Contains(null)
                ? throw new JsonException("A node or a fault is null.")
                : document;
        }
        catch (JsonException e)
        {
            throw new CommandFailedException(
                ExitCode.Failed,
                $"Cannot parse the lab's response: {e.Message} Check that the node and this command have the same "
                + "version.");
        }
    }
}
