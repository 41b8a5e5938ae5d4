using System.Globalization;
using Kvorum.Node;

namespace Kvorum.Server.Api.Grpc;

/// <summary>
/// Formats and caches the <see cref="Protocol.Grpc.KvorumMetadata.Incarnations"/> response header, which lists the
/// members' incarnations (the random ids of their data directories).
/// </summary>
internal sealed class IncarnationHint
{
    private volatile Formatted? _last;

    /// <returns>
    /// The header's value; null unless the node has a leader and may vote. Before that, a new or wiped node may know
    /// only its own data directory's id, and not those of the other members.
    /// </returns>
    public string? Of(NodeStatus status)
    {
        if (status is not { Leader: not null, MayVote: true, NoVoteReason: null, Incarnations: { } identity })
        {
            return null;
        }

        var last = _last;
        if (last is null || !ReferenceEquals(last.Source, identity))
        {
            last = new Formatted(identity, string.Join(',', identity.Select(member =>
                string.Create(CultureInfo.InvariantCulture, $"{member.Node:x}={member.Incarnation >> 32:x}"))));
            _last = last;
        }

        return last.Text;
    }

    private sealed record Formatted(object Source, string Text);
}
