using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Simulator;
using ClientStep = Kvorum.Client.Step;
using Step = Kvorum.Simulator.Step;

namespace Kvorum.Harness.Verify;

/// <summary>
/// Sends a test operation to the cluster, and stores the observed results in the operation's steps. If the operation
/// has a comparison, that must be its first step.
/// </summary>
internal static class KeyRequests
{
    public static async Task<Result> SendGrpcAsync(KvorumClient client, Step[] steps, CancellationToken cancel)
    {
        try
        {
            if (steps is [{ Kind: StepKind.Write, Argument: { } value } write])
            {
                return new(OperationOutcome.Done, await client.PutAsync(write.Key, value, null, cancel), true);
            }

            if (steps is [{ Kind: StepKind.Read } read])
            {
                var page = await client.ListAsync(KeyRange.Of(read.Key), null, cancel);
                Observe(steps, [ObservationOf(new StepResult(page.Items, 0))]);
                return new(OperationOutcome.Done, page.Revision, true);
            }

            var result = await client.CommitAsync(steps.Aggregate(new Transaction(), Add), null, cancel);
            Observe(steps, [.. result.Steps.Select(ObservationOf)]);
            return new(OperationOutcome.Done, result.Revision, result.Succeeded);
        }
        catch (KvorumRefusedException e) when (e.Reason != "ResourceExhausted")
        {
            throw new AnomalyException("response", $"a valid gRPC request failed with {e.Reason}: {e.Message}");
        }
        catch (KvorumClientException e)
        {
            return Failure(hasNoEffect: e.IsSafeToRetry);
        }
    }

    public static async Task<Result> SendRestAsync(HttpClient http, Uri node, Step[] steps, CancellationToken cancel)
    {
        // The workload's keys and values need no escaping.
        var parts = steps.ToLookup(step => step.Kind is StepKind.CompareValue, JsonOf);
        var json = $$"""{"compare":[{{string.Join(',', parts[true])}}],"then":[{{string.Join(',', parts[false])}}]}""";
        try
        {
            using var content = new StringContent(json, Encoding.UTF8, "application/json");
            using var response = await http.PostAsync(new Uri(node, "/v1/txn"), content, cancel);
            var text = await response.Content.ReadAsStringAsync(cancel);
            var body = text.StartsWith('{') ? JsonNode.Parse(text) : null;
            if (body?["results"] is JsonArray results && (long?)body["revision"] is { } revision)
            {
                Observe(steps, [.. results.Select(result => ObservationOf(result?[0]))]);
                return new(OperationOutcome.Done, revision, (bool?)body["succeeded"] is true);
            }

            return response.StatusCode
                is HttpStatusCode.TooManyRequests or HttpStatusCode.ServiceUnavailable
                or HttpStatusCode.InsufficientStorage or HttpStatusCode.RequestTimeout
                ? Failure(hasNoEffect: (string?)body?["outcome"] is "not-proposed" or "no-effect")
                : throw new AnomalyException("response", $"{node}v1/txn returned {(int)response.StatusCode}: {text}");
        }
        catch (Exception e) when (Eventually.IsRequestFailure(e))
        {
            return Failure(e is HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError });
        }
    }

    private static Result Failure(bool hasNoEffect) =>
        new(hasNoEffect ? OperationOutcome.NoEffect : OperationOutcome.Unknown, 0, false);

    private static Transaction Add(Transaction transaction, Step step) => (step.Kind, step.Argument) switch
    {
        (StepKind.CompareValue, null) => transaction.If(Condition.Missing(step.Key)),
        (StepKind.CompareValue, { } value) => transaction.If(Condition.Value(step.Key, value)),
        (StepKind.Write, { } value) => transaction.Then(ClientStep.Put(step.Key, value)),
        (StepKind.Delete, _) => transaction.Then(ClientStep.Delete(step.Key)),
        _ => transaction.Then(ClientStep.Get(step.Key)),
    };

    private static string JsonOf(Step step) => (step.Kind, step.Argument) switch
    {
        (StepKind.CompareValue, null) => $$"""{"key":"{{step.Key}}","target":"version","operator":"=","value":0}""",
        (StepKind.CompareValue, var value) =>
            $$"""{"key":"{{step.Key}}","target":"value","operator":"=","value":"{{value}}"}""",
        (StepKind.Write, var value) => $$"""{"put":{"key":"{{step.Key}}","value":"{{value}}"} }""",
        (StepKind.Append, var item) => $$"""{"append":{"key":"{{step.Key}}","item":"{{item}}"} }""",
        (StepKind.Delete, _) => $$"""{"delete":{"key":"{{step.Key}}"} }""",
        _ => $$"""{"get":{"key":"{{step.Key}}"} }""",
    };

    private static Observation ObservationOf(StepResult result) => result.Item is { } item
        ? new(WatchEvent.Digest(item.Value), item.ModRevision, 0)
        : new(null, 0, result.DeletedCount);

    private static Observation ObservationOf(JsonNode? result) => result?["items"] is JsonArray and [{ } item]
        ? new(WatchEvent.Digest((string?)item["value"] ?? ""), (long?)item["modRevision"] ?? 0, 0)
        : new(null, 0, (long?)result?["count"] ?? 0);

    private static void Observe(Step[] steps, Observation[] observations)
    {
        for (var i = 1; i <= observations.Length; i++)
        {
            steps[^i] = steps[^i] with { Seen = observations[^i] };
        }
    }

    internal readonly record struct Result(OperationOutcome Outcome, long Revision, bool Succeeded);
}
