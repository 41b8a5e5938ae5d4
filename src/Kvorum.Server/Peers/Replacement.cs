using System.Globalization;
using System.Text;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>
/// How a restored or forced cluster tells the members of the cluster that it replaced, and how they judge that
/// (docs/formats.md, "Replaced clusters").
/// </summary>
/// <remarks>
/// A node only believes the response to its own call to a member's peer URL. So the sender has passed the same check of
/// its certificate as that member, and nothing that a node merely receives can stop it.
/// </remarks>
internal sealed class Replacement(ServerOptions options, MemberNote note)
{
    /// <summary>Keeps the node from starting, and holds the reason.</summary>
    public const string FileName = "replaced.txt";

    /// <summary>Ends the reason of a refusal if the caller's removal is committed.</summary>
    public const string RemovedLine = "\nremoved";

    private const string Marker = "\nreplaced ";

    private readonly TaskCompletionSource<string> _heard = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _isHeard;
    private ulong _foreignCluster;

    /// <summary>Completes with a message for the operator when this node's cluster turns out to be replaced.</summary>
    public Task<string> Heard => _heard.Task;

    /// <summary>Completes with the name of a peer whose first response says that this node was removed.</summary>
    public TaskCompletionSource<string> Removal { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>This node's status; null until it is open.</summary>
    public Func<NodeStatus?> Status { get; set; } = () => null;

    /// <summary>Whether a former member had this node's address. If not, this cluster is a copy.</summary>
    public bool IsInPlace => (note.FormerMembers ?? []).Any(HadOwnAddress);

    /// <summary>The reason without the line for programs.</summary>
    public static string TextOf(string reason) => reason.Split('\n')[0];

    /// <summary>The last other cluster that has called this node since the previous time; null for none.</summary>
    public ulong? TakeForeignCaller() => Interlocked.Exchange(ref _foreignCluster, 0) is not 0 and var id ? id : null;

    /// <summary>Responds to a caller of another cluster.</summary>
    /// <returns>The reason for <see cref="PeerVerdict.Replaced"/>; null if the caller is a stranger.</returns>
    public string? Tell(in PeerHello caller)
    {
        var called = caller.To;
        Volatile.Write(ref _foreignCluster, caller.ClusterId);

        // An archive and a restore of etcd do not name the source's members. The caller then compares more.
        var isProven = note.FormerMembers is { Count: > 1 } former
            && former.Any(member => HadOwnAddress(member) && (called == member.Node || called == note.Node));

        // A cluster that has never had a leader has replaced nothing.
        if (note is not { Snapshot: not null, Created: { } created } || Status() is not { LastLogTerm: > 0 }
            || (note.FormerMembers is { Count: > 0 } && !isProven))
        {
            return null;
        }

        return string.Create(
            CultureInfo.InvariantCulture,
            $"wrong cluster: expected {note.ClusterId:x16}, which began at {Text(created)} from a backup or by "
            + $"--force-new-cluster, found {caller.ClusterId:x16} (a member that lost its data needs an empty data "
            + $"directory and --initial-cluster-state existing){Marker}{note.ClusterId:x16} "
            + $"{created.ToUnixTimeMilliseconds()} {(isProven ? 1 : 0)} {note.Name}");
    }

    /// <summary>Judges the verdict <see cref="PeerVerdict.Replaced"/>. May block in I/O.</summary>
    /// <param name="peer">The member that was called, at the URL that the membership lists.</param>
    public void Hear(ServerMember peer, string reason)
    {
        // A leader still calls a member for a while to tell it of its removal.
        if (Status()?.RemovedMembers.Contains(peer.Node) == true
            || reason.Split(Marker) is not [_, var line]
            || line.Split(' ', 4) is not [{ Length: 16 } cluster, var time, var hadAddress, var name]
            || !cluster.All(char.IsAsciiHexDigit)
            || !long.TryParse(time, CultureInfo.InvariantCulture, out var created)
            || created <= note.Created?.ToUnixTimeMilliseconds()) // The old machine is the one that responds.
        {
            return;
        }

        // After a mistyped 'member update', the URL may be that of a copy.
        var isInPlace = hadAddress == "1" || (name == peer.Name
            && note.Members.Any(member => member.Node == peer.Node && IsSameAddress(member.PeerUrl, peer.PeerUrl)));
        if (isInPlace && Interlocked.Exchange(ref _isHeard, 1) == 0)
        {
            Record(
                $"node {options.Name} belongs to cluster {note.ClusterId:x16}, which was replaced by cluster "
                + $"{cluster}: a restore or --force-new-cluster at the address of {peer.Name} ({peer.PeerUrl}). The "
                + "node serves nothing and keeps its data, which may hold writes that the new cluster lacks. To add it "
                + $"to the new cluster, move {TypedText.Quote(options.DataPath)} away and start it with --join URL in "
                + "place of --initial-cluster. If the replacement was a mistake, stop the new cluster, delete "
                + $"{FileName} in each member's directory and start them again.");
        }
    }

    public static bool IsSameAddress(Uri? one, Uri? other) => one is not null && other is not null
        && (one.IdnHost, one.Port, one.AbsolutePath) == (other.IdnHost, other.Port, other.AbsolutePath);

    private static string Text(DateTimeOffset time) => time.ToString("u", CultureInfo.InvariantCulture);

    private bool HadOwnAddress(ServerMember member) => IsSameAddress(member.PeerUrl, MemberUrl.OwnPeerUrl(options));

    private void Record(string message)
    {
        try
        {
            DirectoryNote.Save(options.DataPath, FileName, Encoding.UTF8.GetBytes($"{message}\n"));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            message += $" Do not start it again as it is: {FileName} could not be written ({e.Message}).";
        }

        _heard.SetResult(message);
    }
}
