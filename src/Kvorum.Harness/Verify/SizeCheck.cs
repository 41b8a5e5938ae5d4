using Kvorum.Commands.Up;
using Kvorum.Simulator;
using Step = Kvorum.Simulator.Step;

namespace Kvorum.Harness.Verify;

/// <summary>Writes values at and around every buffer size and limit, and reads each back over gRPC and REST.</summary>
internal sealed class SizeCheck(ProcessCluster cluster, Random random, CancellationToken cancel)
{
    public async Task RunAsync()
    {
        foreach (var size in SizeScale.Edges(1, SizeScale.PayloadBytesMax))
        {
            var key = new string('s', SizeScale.DrawKey(random, size));
            var value = random.GetHexString(size);

            // Write and read on the same node. This check is about sizes; the history checkers look for stale reads.
            var node = cluster.Nodes[random.Next(ProcessCluster.Size)];
            var isRest = random.Next(2) == 0;
            await SendAsync(node, new(StepKind.Write, key, value, null), isRest, size);
            foreach (var isRestRead in (bool[])[false, true])
            {
                var read = await SendAsync(node, new(StepKind.Read, key, null, null), isRestRead, size);
                if (read.Seen?.Value != WatchEvent.Digest(value))
                {
                    throw new AnomalyException(
                        "response", $"a value of {size} bytes, with a key of {key.Length}, was read back changed.");
                }
            }

            await SendAsync(node, new(StepKind.Delete, key, null, null), !isRest, size);
        }
    }

    private async Task<Step> SendAsync(LocalNode node, Step step, bool isRest, int size)
    {
        Step[] steps = [step];
        await Eventually.GetAsync(
            $"a {(isRest ? "REST" : "gRPC")} {step.Kind} of {size} bytes, with a key of {step.Key.Length}, on "
                + node.Name,
            () => isRest
                ? KeyRequests.SendRestAsync(cluster.Http, node.ClientUrl, steps, cancel)
                : KeyRequests.SendGrpcAsync(cluster.Pinned[node], steps, cancel),
            cancel, result => result.Outcome is OperationOutcome.Done);
        return steps[0];
    }
}
