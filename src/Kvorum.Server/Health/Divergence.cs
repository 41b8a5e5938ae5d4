using System.Globalization;
using System.Text;
using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Health;

/// <summary>
/// Withdraws a member whose state differs from a majority's, until a majority confirms its state again. The member
/// keeps voting, so that the cluster still survives another failure. Only one thread may use this at a time.
/// </summary>
internal sealed class Divergence(ServerContext context)
{
    /// <summary>The file that keeps the member withdrawn after a restart. It holds a log index.</summary>
    public const string FileName = "state-differs";

    private ulong? _index;

    /// <summary>The log index at which this node was outvoted; null unless it is withdrawn.</summary>
    public ulong? Index => _index;

    private string DataPath => context.Options.DataPath;

    /// <summary>Restores the verdict of an earlier run. Call it before the node serves requests.</summary>
    public void Recall()
    {
        if (DirectoryNote.Read(DataPath, FileName) is { } text)
        {
            Set(ulong.TryParse(text, CultureInfo.InvariantCulture, out var index) ? index : 0);
        }
    }

    /// <summary>Withdraws or readmits this node after a comparison, and hands over its leadership if needed.</summary>
    public async Task JudgeAsync(NodeReport own, NodeReport[] others, CancellationToken stop)
    {
        var outvoted = ReplicaFindings.OutvotedAt(own, others);
        if (_index is null && outvoted is { } index)
        {
            Set(index);
            DirectoryNote.SaveInExisting(DataPath, FileName, Encoding.ASCII.GetBytes($"{index}\n"));
        }
        else if (_index is { } since && outvoted is null && ReplicaFindings.IsConfirmed(own, others, since))
        {
            File.Delete(Path.Combine(DataPath, FileName));
            Set(null);
        }

        if (_index is not null && context.Status.Role is NodeRole.Leader)
        {
            await TryHandOverAsync(stop).ConfigureAwait(false);
        }
    }

    private void Set(ulong? index)
    {
        _index = index;
        context.Gate.SetDiverged(index is not null);
        context.Gate.LocalNode.DeclineLeadership(index is not null);
    }

    private async Task TryHandOverAsync(CancellationToken stop)
    {
        try
        {
            await context.Gate.InspectedNode.TransferLeadershipAsync(null, context.Gate.Timeout, stop)
                .ConfigureAwait(false);
        }
        catch (KvorumException)
        {
            // No other voter can take over now. The next comparison tries again.
        }
    }
}
