using System.Text.Json.Nodes;
using Kvorum.Commands.Kubernetes;

namespace Kvorum.Commands.Tests;

/// <summary>The states that the chart's tests cannot hold a real cluster in.</summary>
public sealed class RolloutStepTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.UnixEpoch.AddDays(1);

    /// <param name="pods">Each pod's revision and state. "unready" has just failed its probe, "stuck" long ago.</param>
    [Theory]
    [InlineData("old:ready old:ready old:ready", 3, 3, "evict k-0")]
    [InlineData("new:ready old:ready old:ready", 3, 3, "evict k-1")]
    [InlineData("old:ready old:ready new:ready", 3, 2, "wait")] // Not yet for minReadySeconds.
    [InlineData("new:settled old:settled old:settled", 3, 2, "evict k-1")] // The controller has backed off.
    [InlineData("old:settled old:settled old:settled", 5, 3, "wait")] // Removed members' pods remain.
    [InlineData("new:unready old:ready old:ready", 3, 3, "wait")] // The status lags.
    [InlineData("old:terminating old:ready old:ready", 3, 3, "wait")]
    [InlineData("none old:ready old:ready", 3, 3, "wait")]
    [InlineData("old:ready old:unready old:ready", 3, 2, "delete k-1")]
    [InlineData("new:crashed old:unready old:ready", 3, 1, "wait")] // It may be the second vote.
    [InlineData("old:unready old:unready old:unready", 3, 0, "wait")] // An election.
    [InlineData("old:crashed old:unready old:ready", 3, 1, "delete k-0")]
    [InlineData("old:pending old:pending new:pending", 3, 0, "delete k-0")]
    [InlineData("new:crashed old:crashed old:unready", 3, 0, "wait")] // It would return with the broken template.
    [InlineData("new:crashed old:stuck old:stuck", 3, 0, "wait")]
    [InlineData("new:restarted old:stuck old:stuck", 3, 0, "wait")]
    [InlineData("new:crashed old:unready old:ready old:ready old:ready", 5, 3, "wait")]
    [InlineData("new:stuck old:crashed old:unready", 3, 0, "wait")] // The new template has yet to work.
    [InlineData("new:unready old:stuck old:stuck", 3, 0, "delete k-1")] // A repair needs a second member.
    [InlineData("old:crashed new:ready new:ready", 3, 2, "delete k-0")] // A rollback.
    [InlineData("old:stuck new:crashed new:unready", 3, 0, "delete k-0")] // A rollback with a member down.
    [InlineData("old:stuck new:crashed new:recovered", 3, 0, "delete k-0")] // It restarted long ago.
    [InlineData("old:terminating old:crashed old:unready", 3, 0, "wait")] // The first pod has yet to return.
    [InlineData("old:terminating old:stuck old:stuck", 3, 0, "delete k-1")] // It may be on a dead node.
    [InlineData("old:stuck old:stuck old:stuck", 3, 0, "delete k-0")]
    [InlineData("old:ready", 1, 1, "evict k-0")]
    public void No_step_stops_a_pod_that_may_be_needed(string pods, int existing, int available, string expected)
    {
        var states = pods.Split(' ');
        var set = JsonNode.Parse($$"""
            { "metadata": { "name": "k" }, "spec": { "replicas": {{states.Length}}, "minReadySeconds": 5 },
              "status": { "updateRevision": "new", "replicas": {{existing}}, "availableReplicas": {{available}} } }
            """);
        Assert.NotNull(set);

        Assert.Equal(expected, RolloutStep.Of(set, [.. states.Select(PodOf)], Now) switch
        {
            RolloutStep.Evict(var pod) => $"evict {pod["metadata"]?["name"]}",
            RolloutStep.Delete(var pod) => $"delete {pod["metadata"]?["name"]}",
            RolloutStep.Wait => "wait",
            var other => $"{other}",
        });
    }

    private static JsonNode? PodOf(string text, int ordinal)
    {
        if (text.Split(':') is not [var revision, var state])
        {
            return null;
        }

        var (started, restarts) = (Now.AddHours(state is "restarted" ? 0 : -1), state is "restarted" or "recovered");
        var container = state is "crashed"
            ? """{ "waiting": { "reason": "CrashLoopBackOff" } }"""
            : $$"""{ "running": { "startedAt": "{{started:s}}Z" } }""";
        var status = $$"""
            { "containerStatuses": [{ "state": {{container}}, "restartCount": {{(restarts ? 1 : 0)}} }],
              "conditions": [{ "type": "Ready", "status": "{{state is "ready" or "settled" or "terminating"}}",
                "lastTransitionTime": "{{(state is "stuck" or "settled" ? Now - RolloutStep.OutageMin : Now):s}}Z" }] }
            """;
        return JsonNode.Parse($$"""
            { "metadata": { "name": "k-{{ordinal}}", "labels": { "controller-revision-hash": "{{revision}}" },
                "creationTimestamp": "{{DateTimeOffset.UnixEpoch:s}}Z",
                "deletionTimestamp": {{(state is "terminating" ? $"\"{Now:s}Z\"" : "null")}} },
              "status": {{(state is "pending" ? "{}" : status)}} }
            """);
    }
}
