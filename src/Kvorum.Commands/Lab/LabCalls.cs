using System.Text.Json.Nodes;
using Kvorum.Client;

namespace Kvorum.Commands.Lab;

/// <summary>
/// A client for a cluster's fault-injection API under <c>/lab</c>. Its requests can be sent to any node.
/// </summary>
internal sealed class LabCalls(KvorumClient client)
{
    /// <summary>
    /// The <c>owner</c> field sent with each injected fault. The dashboard displays it to show who injected the fault.
    /// </summary>
    private const string Owner = "kvorum lab";

    private const string RouteNotFound = "urn:kvorum:problem:route-not-found";
    private const int NotFoundStatus = 404;
    private const int WrongStatus = 400;

    /// <summary>
    /// A node's error message starts with the name of the invalid request property. This table maps each such name to
    /// the name of the corresponding command-line argument.
    /// </summary>
    private static readonly (string Property, string Argument)[] Arguments =
    [
        ("from:", "FROM:"), ("to:", "TO:"), ("nodes:", "NODE:"), ("groups:", "GROUP:"), ("Fault:", "FAULT:"),
    ];

    private static RestRequest Status => RestRequest.Get("/lab/status");

    public Task<byte[]> StatusAsync(CancellationToken cancel) => SendAsync(Status, cancel);

    /// <param name="spec">The request body that describes the fault.</param>
    /// <param name="duration">The fault's duration; null to keep it until it is cleared.</param>
    public Task<byte[]> BeginAsync(string path, TimeSpan? duration, JsonObject spec, CancellationToken cancel)
    {
        spec.WithOptional("seconds", duration?.TotalSeconds)["owner"] = Owner;
        return SendAsync(new RestRequest(HttpMethod.Post, path, spec), cancel);
    }

    /// <summary>Partitions the cluster into the given groups.</summary>
    public Task<byte[]> PartitionAsync(
        IEnumerable<IEnumerable<string>> groups, TimeSpan? duration, CancellationToken cancel) =>
        BeginAsync(
            "/lab/partition", duration, new() { ["groups"] = groups.Select(OutputFormat.ToJson).ToJson() }, cancel);

    /// <summary>Performs an action, such as "stop" or "kill", on one node.</summary>
    public Task<byte[]> DoAsync(string node, string action, TimeSpan? duration, CancellationToken cancel) =>
        BeginAsync($"/lab/nodes/{Uri.EscapeDataString(node)}/{action}", duration, [], cancel);

    /// <summary>Starts one more node.</summary>
    public Task<byte[]> AddAsync(CancellationToken cancel) => BeginAsync("/lab/nodes", duration: null, [], cancel);

    public Task<byte[]> EndAsync(string fault, CancellationToken cancel) =>
        SendAsync(new RestRequest(HttpMethod.Delete, $"/lab/faults/{Uri.EscapeDataString(fault)}"), cancel);

    public Task<byte[]> HealAsync(CancellationToken cancel) =>
        SendAsync(new RestRequest(HttpMethod.Post, "/lab/heal"), cancel);

    private async Task<byte[]> SendAsync(RestRequest call, CancellationToken cancel)
    {
        var response = await client.SendAsync(call, cancel).ConfigureAwait(false);
        if (response.IsSuccess)
        {
            return response.Body;
        }

        var text = response.Error;
        if (response.ProblemType is RouteNotFound
            && await client.SendAsync(Status, cancel).ConfigureAwait(false) is { ProblemType: RouteNotFound })
        {
            throw new CommandFailedException(
                ExitCode.Failed,
                "The lab is disabled on this cluster. Start it with 'kvorum up --lab', or each node with 'kvorum serve "
                + "--lab'.");
        }

        var (property, argument) = Arguments.FirstOrDefault(
            one => text.StartsWith(one.Property, StringComparison.Ordinal));
        throw response.Status is WrongStatus or NotFoundStatus && property is not null
            ? new UsageException(argument + text[property.Length..])
            : new CommandFailedException(ExitCode.Failed, text, response.Causes);
    }
}
