using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>Translates between revisions and times, as this node saw them: <c>GET /v1/revision</c>.</summary>
internal sealed class RevisionRoute(Func<LogMarks> currentMarks, Func<NodeStatus> status)
{
    /// <summary>How long after its acknowledgement a follower can apply a write without marking it as late.</summary>
    private const long FollowerLagMillisecondsMax = 1_000;

    public RestRoute[] Routes() => [new(Verbs.Read, "/v1/revision", Access.User, GetAsync)];

    /// <summary>
    /// Whether <c>nearest</c>, a record of when this node reached a revision, lies before <c>time</c> and shows when
    /// that revision was really written. A node does not know the real write time of the state that it started with, or
    /// of entries that it replayed or applied late.
    /// </summary>
    internal static bool IsDated(LogMark nearest, long time) =>
        nearest is { Index: > 0, FromMilliseconds: > 0 } && nearest.UntilMilliseconds <= time;

    /// <summary>
    /// Returns the newest revision that may have been written by <c>time</c>, although this node applied it or noted
    /// its time later; null if that is the revision of <c>before</c>.
    /// </summary>
    /// <param name="later">The marks after <c>before</c>, which is the last one up to that time.</param>
    /// <param name="ledTerm">The current term if this node is the leader.</param>
    internal static long? LatestAt(long time, LogMark before, IEnumerable<LogMark> later, ulong? ledTerm)
    {
        var last = later
            .TakeWhile(mark => mark.FromMilliseconds <= time + (mark.Term == ledTerm ? 0 : FollowerLagMillisecondsMax))
            .LastOrDefault(before);
        return last.Revision > before.Revision ? last.Revision : null;
    }

    private async Task GetAsync(HttpContext http, RequestTarget target)
    {
        var options = QueryOptions.Parse(target.Query, QueryFields.Consistency | QueryFields.At | QueryFields.Time);
        if (options is { At: > 0, Time: not null })
        {
            throw new ProblemException(Problem.BadQuery, "Query parameters: expected 'at' or 'time', found both.");
        }

        await ClientRequest.Of(http).Caller.CatchUpAfterStartAsync(options.Consistency).ConfigureAwait(false);
        await ClientRequest.Of(http).CatchUpAsync(options.Consistency).ConfigureAwait(false);
        var marks = currentMarks();
        RevisionTime response;
        if (options.Time is { } time)
        {
            var (mark, isExact) = marks.At(time);
            ulong? ledTerm = status() is { Role: NodeRole.Leader } leader ? leader.Term : null;
            response = new(
                mark.Revision, DateTimeOffset.FromUnixTimeMilliseconds(isExact ? time : mark.UntilMilliseconds),
                isExact, isExact ? null : IsDated(mark, time),
                isExact ? LatestAt(time, mark, marks.After(mark.Index), ledTerm) : null);
        }
        else
        {
            var revision = options.At > 0 ? options.At : marks.Last.Revision;
            var found = marks.Of(revision);
            ProblemWriter.Check(found is null ? CommandStatus.FutureRevision : CommandStatus.Ok, marks.Last.Revision);
            var mark = found.GetValueOrDefault();
            response = new(revision, DateTimeOffset.FromUnixTimeMilliseconds(mark.UntilMilliseconds), mark.IsPrecise);
        }

        await JsonResponse.SendAsync(http, response).ConfigureAwait(false);
    }
}
