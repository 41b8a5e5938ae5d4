using System.Globalization;
using Kvorum.Client;
using Kvorum.Commands;
using Kvorum.Commands.Client;
using Kvorum.Commands.Lab;
using Kvorum.Commands.Up;
using Kvorum.Server.Documents;

namespace Kvorum.Harness.Report;

/// <summary>The options of 'kvorum lab report'.</summary>
/// <param name="Directory">The output directory for report.md and each experiment's chart.</param>
internal sealed record ReportSettings(string Directory, IReadOnlyList<Experiment> Experiments, FaultScripts Scripts);

/// <summary>Finds the cluster, runs the experiments one after another, and writes the report.</summary>
internal sealed class ReportRun(ReportSettings settings, Func<IReadOnlyList<Uri>, KvorumClient> connect)
{
    public const string FileName = "report.md";

    /// <summary>The smallest cluster that tolerates a stopped node.</summary>
    private const int NodesMin = 3;

    private const string KeyPrefix = "lab-report/";

    private static readonly TimeSpan SurveyMax = TimeSpan.FromSeconds(5);

    /// <exception cref="CommandFailedException">The experiments cannot be done with this cluster.</exception>
    public async Task<IReadOnlyList<TrialResult>> RunAsync(
        IReadOnlyList<Uri> endpoints, Action<TrialResult> onDone, CancellationToken cancel)
    {
        var nodes = await FindNodesAsync(endpoints, cancel).ConfigureAwait(false);
        var urls = nodes.ToDictionary(
            // Endpoint is not null, because every node has responded.
            node => node.Name, node => node.Endpoint!, StringComparer.Ordinal);
        using var client = connect([.. urls.Values]);
        var faults = await FaultsAsync(client, cancel).ConfigureAwait(false);
        var cluster = new TestCluster(client, urls);
        Directory.CreateDirectory(settings.Directory); // Fail on an unusable path before injecting faults.

        var results = new List<TrialResult>();
        var run = Guid.NewGuid().ToString("N")[..8];
        foreach (var experiment in settings.Experiments)
        {
            var prefix = string.Create(CultureInfo.InvariantCulture, $"{KeyPrefix}{run}/{experiment.Number}/");
            var trial = new Trial(cluster, faults, prefix, cancel);
            await using var ownsTrial = trial.ConfigureAwait(false);
            var result = await TrialResult.OfAsync(experiment, trial).ConfigureAwait(false);
            results.Add(result);
            await WriteAsync(ReportText.PictureName(experiment), Timeline.Draw(result)).ConfigureAwait(false);
            onDone(result);
        }

        await cluster.ForgetAsync(KeyPrefix, cancel).ConfigureAwait(false);
        var setting = new Setting(
            [.. cluster.Names.Select(name => (name, LocalNode.UrlText(urls[name])))],
            nodes[0].Version,
            faults.Description,
            DateTimeOffset.UtcNow);
        await WriteAsync(FileName, ReportText.Of(setting, results)).ConfigureAwait(false);
        return results;
    }

    private async Task<NodeReport[]> FindNodesAsync(IReadOnlyList<Uri> endpoints, CancellationToken cancel)
    {
        using var client = connect(endpoints);
        var view = await ClusterView.AskAsync(client, endpoints, SurveyMax, cancel).ConfigureAwait(false);
        var members = (view.Membership?.Members ?? []).Select(member => member.Id).ToHashSet(StringComparer.Ordinal);
        var nodes = view.Nodes.Where(node => members.Contains(node.NodeId)).ToArray();
        if (nodes.Length == 0)
        {
            throw new CommandFailedException(
                ExitCode.Unavailable,
                $"No node responds at {string.Join(", ", endpoints.Select(LocalNode.UrlText))}. Start a cluster with "
                + "'kvorum up --lab --nodes 5', or list its nodes with --endpoints.");
        }

        if (Array.FindAll(nodes, node => node.Problem is not null) is [var first, ..] silent)
        {
            var problems = silent.Select(node => $"{node.Title} does not respond: {view.ProblemOf(node)}");
            throw new CommandFailedException(
                ExitCode.Failed,
                $"The report needs every node, but {string.Join("; ", problems)}. 'kvorum lab heal' restarts nodes "
                + "that the lab stopped.", first.Causes);
        }

        return nodes.Length >= NodesMin ? nodes : throw new CommandFailedException(
            ExitCode.Failed,
            $"Expected a cluster of {NodesMin} nodes or more, found {nodes.Length}: it must tolerate a failure. "
            + "'kvorum up --lab --nodes 5' starts one.");
    }

    private async Task<IFaultDriver> FaultsAsync(KvorumClient client, CancellationToken cancel)
    {
        var lab = new LabFaults(client);
        if (!settings.Scripts.IsComplete)
        {
            await new LabCalls(client).StatusAsync(cancel).ConfigureAwait(false); // Throws if the lab is disabled.
        }

        return settings.Scripts is { Partition: null, Stop: null } ? lab : new ScriptedFaults(settings.Scripts, lab);
    }

    private Task WriteAsync(string name, string text) =>
        File.WriteAllTextAsync(Path.Combine(settings.Directory, name), text, CancellationToken.None);
}
