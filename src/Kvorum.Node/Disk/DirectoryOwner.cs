using Kvorum.Storage;

namespace Kvorum.Node;

/// <summary>The node that a data directory's identity file names.</summary>
/// <param name="SharedIncarnation">
/// The directory's random id (incarnation); null if the node has never connected to another member, so that no peer
/// knows the id.
/// </param>
internal sealed record DirectoryOwner(ulong ClusterId, ulong Node, ulong? SharedIncarnation)
{
    /// <exception cref="IOException">The identity file is missing or damaged.</exception>
    public static DirectoryOwner Read(string dataPath)
    {
        var identity = DataDirectory.ReadIdentity(new FileDisk(), dataPath);
        return new(identity.ClusterId, identity.Node.Value, identity.Peers.Count > 0 ? identity.Incarnation : null);
    }
}
