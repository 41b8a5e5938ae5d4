using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server.Documents;

namespace Kvorum.Commands.Keys;

/// <summary>Asks a node when revisions were written. It stops asking after a failure, as with etcd.</summary>
internal sealed class RevisionClock(KvorumClient cluster)
{
    private bool _hasFailed;

    /// <returns>Null if the time is unknown.</returns>
    public async Task<RevisionTime?> TimeOfAsync(long revision, CancellationToken cancel)
    {
        try
        {
            var request = RestRequest.Get($"/v1/revision?at={revision}&consistency=local");
            var response = _hasFailed ? null : await cluster.SendAsync(request, cancel).ConfigureAwait(false);
            if (response is { IsSuccess: true })
            {
                return NodeResponse.Read<RevisionTime>(response.Body);
            }
        }
        catch (KvorumClientException)
        {
            // The history is still useful without times.
        }

        _hasFailed = true;
        return null;
    }
}
