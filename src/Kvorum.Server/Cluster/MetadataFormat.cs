using Kvorum.Server.Documents;

namespace Kvorum.Server.Cluster;

/// <summary>Raises the format in <c>member.json</c> to the cluster version that the directory requires.</summary>
internal sealed class MetadataFormat(string dataPath)
{
    private int _format = Kv.ClusterVersion.Initial;

    public bool IsBelow(int required) => _format < required;

    public void RaiseTo(int required)
    {
        try
        {
            if (IsBelow(required) && MemberMetadata.Load(dataPath) is { } metadata && metadata.Format < required)
            {
                (metadata with { Format = required }).Save(dataPath);
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Ignore the failure. The stored format number only improves the error message of an older build, and the
            // next start tries again.
        }

        _format = required;
    }
}
