using Kvorum.Client;
using Kvorum.Server.Documents;
using Kvorum.Server.Requests;

namespace Kvorum.Commands.Client;

/// <summary>Finds out which of a member's advertised client URLs works from this machine.</summary>
internal static class MemberUrls
{
    /// <summary>
    /// Returns a member's client URLs. Those that appear to be on the same network as <paramref name="endpoints"/> come
    /// first.
    /// </summary>
    public static Uri[] Of(MemberReport member, MembersReport membership, IEnumerable<Uri> endpoints)
    {
        var urls = CallerUrls.Parse(member.ClientUrls);
        var others = membership.Members.Where(other => other.Id != member.Id)
            .Select(other => CallerUrls.Parse(other.ClientUrls)).ToArray();
        var likely = endpoints.SelectMany(used => others.Select(own => CallerUrls.Counterpart(used, own, urls)));

        // Avoid a URL that several members advertise, because it may lead to any of them.
        var unique = Array.FindAll(urls, url => !others.Any(own => own.Any(one => CallerUrls.AreSame(one, url))));
        return [.. (unique.Length > 0 ? unique : urls).OrderByDescending(url => likely.Contains(url))];
    }

    /// <summary>
    /// Queries a member at its URLs. Returns the first successful response in URL order, or the first URL's failure if
    /// none succeeds.
    /// </summary>
    /// <param name="urls">The member's URLs. At least one of them must be safe to send the password to.</param>
    public static async Task<T> AskAsync<T>(
        KvorumClientOptions options, MemberReport member, Uri[] urls, Func<Uri, CancellationToken, Task<T>> ask,
        Predicate<T> isSuccess, CancellationToken cancel)
    {
        var safest = options.SafeAmong(urls);
        var first = await AskAtOnceAsync(safest, ask, isSuccess, cancel).ConfigureAwait(false);

        // If the preferred URLs fail, try the member's other URLs. A member that is running but does not respond at its
        // loopback URL is in another container. If the member may be down, try only its https URLs: outside the
        // container network, the container's host name can resolve to an unrelated machine.
        Uri[] others = [.. urls.Except(safest).Where(url => member.IsConnected || url.Scheme == Uri.UriSchemeHttps)];
        if (isSuccess(first) || options.SafeAmong(others) is not [_, ..] rest)
        {
            return first;
        }

        var second = await AskAtOnceAsync(rest, ask, isSuccess, cancel).ConfigureAwait(false);
        return isSuccess(second) ? second : first;
    }

    private static async Task<T> AskAtOnceAsync<T>(
        Uri[] urls, Func<Uri, CancellationToken, Task<T>> ask, Predicate<T> isSuccess, CancellationToken cancel)
    {
        using var unneeded = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        var requests = Array.ConvertAll(urls, url => ask(url, unneeded.Token));
        try
        {
            foreach (var request in requests)
            {
                var response = await request.ConfigureAwait(false);
                if (isSuccess(response))
                {
                    return response;
                }
            }

            return await requests[0].ConfigureAwait(false);
        }
        finally
        {
            await unneeded.CancelAsync().ConfigureAwait(false);
            await ((Task)Task.WhenAll(requests)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
