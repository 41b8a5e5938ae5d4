using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Kvorum.Client;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Keys;

/// <summary>'kvorum append KEY ITEM': adds a string to the list a key holds.</summary>
internal static class AppendCommand
{
    public static Command Create()
    {
        var key = new Argument<string>("KEY") { Description = "The key." };
        var item = new Argument<string>("ITEM") { Description = "The text to add; '-' reads it from stdin." };
        var command = new Command("append", "Append a string to a key's JSON list, creating it if necessary.")
        {
            key, item,
        };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var name = KeyCalls.Required(parsed.GetRequiredValue(key));
            var text = await ValueInput.ReadAsync(parsed.GetRequiredValue(item), cancel).ConfigureAwait(false);
            var response = await cluster.SendAsync(CallOf(name, text), cancel).ConfigureAwait(false);
            KeyCalls.EnsureSuccess(response);
            var done = JsonNode.Parse(response.Body);
            var revision = (long?)done?["revision"];
            var items = (long?)done?["results"]?[0]?["append"]?["count"];
            OutputFormat.PrintDone(parsed.Format(), "OK", new() { ["revision"] = revision, ["items"] = items });
            return ExitCode.Done;
        });
    }

    /// <summary>
    /// Builds an append request. It is a transaction, whose response includes the revision and the list's length.
    /// </summary>
    /// <exception cref="UsageException">The item is not valid UTF-8.</exception>
    public static RestRequest CallOf(string key, byte[] text)
    {
        var item = Utf8.IsValid(text)
            ? Encoding.UTF8.GetString(text)
            : throw new UsageException("Lists hold text: expected UTF-8, found other bytes.");
        var step = new JsonObject { ["append"] = new JsonObject { ["key"] = key, ["item"] = item } };
        return RestRequest.Write(HttpMethod.Post, "/v1/txn", new JsonObject { ["then"] = new JsonArray(step) });
    }
}
