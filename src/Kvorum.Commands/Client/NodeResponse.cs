using System.Text.Json;
using Kvorum.Server.Documents;
using Kvorum.Server.Lab;

namespace Kvorum.Commands.Client;

/// <summary>Reads the JSON documents that a node responds with.</summary>
internal static class NodeResponse
{
    /// <exception cref="CommandFailedException">The body is not valid JSON of the expected type.</exception>
    public static T Read<T>(byte[] body)
    {
        try
        {
            var isOfLab = LabJson.Default.GetTypeInfo(typeof(T)) is not null;
            var document = ServerJson.Read<T>(body, isOfLab ? LabJson.Default : null);
            IEnumerable<object?> items = document switch
            {
                LabView view => view.Nodes.Concat<object?>(view.Faults),
                UpgradeReport report => report.Members,
                _ => [],
            };
            return items.Contains(null) ? throw new JsonException("A list holds null.") : document;
        }
        catch (JsonException e)
        {
            throw new CommandFailedException(
                ExitCode.Failed,
                $"Cannot parse the node's response: {e.Message} Check that the node and this command have the same "
                + "version.");
        }
    }
}
