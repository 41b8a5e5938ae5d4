using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Kvorum.Server.Status;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>Lists and changes members: <c>/v1/members</c> and its sub-routes.</summary>
/// <remarks>
/// Requests identify members by name and are safe to retry after a broken connection. An addition, promotion or
/// replacement that is already in effect succeeds.
/// </remarks>
internal sealed class MembersRoutes(MemberDirectory directory)
{
    public RestRoute[] Routes() =>
    [
        new(Verbs.Read, "/v1/members", Access.Status, GetAsync),
        new(Verbs.Post, "/v1/members", Access.Root, PostAsync),
        new(Verbs.Delete, "/v1/members/{name}", Access.Root, DeleteAsync),
        new(Verbs.Post, "/v1/members/{name}/promote", Access.Root, PromoteAsync),
        new(Verbs.Post, "/v1/members/{name}/replace", Access.Root, ReplaceAsync),
        new(Verbs.Post, "/v1/members/{name}/update", Access.Root, UpdateAsync),
    ];

    private async Task GetAsync(HttpContext http, RequestTarget target)
    {
        var options = QueryOptions.Parse(target.Query, QueryFields.Consistency);
        await ClientRequest.Of(http).CatchUpAsync(options.Consistency).ConfigureAwait(false);
        await JsonResponse.SendAsync(http, MembersJson.ReportOf(directory)).ConfigureAwait(false);
    }

    /// <summary>Adds a node. It joins as a learner and by default is promoted once it has caught up.</summary>
    private async Task PostAsync(HttpContext http, RequestTarget target)
    {
        var isDryRun = QueryOptions.Parse(target.Query, QueryFields.DryRun).IsDryRun;
        using var document = await JsonInput.ReadAsync(http).ConfigureAwait(false);
        var spec = MembersJson.ReadSpec(document.RootElement, mayStayLearner: true);
        await ClientRequest.Of(http).CatchUpAsync().ConfigureAwait(false);
        if (directory.Find(spec.Name) is { } existing)
        {
            RequireSame(spec, existing);
            await RespondAsync(http, isDryRun, existing, Unchanged(Voters())).ConfigureAwait(false);
            return;
        }

        RequireFree(spec.PeerUrl);
        var added = spec.ToAddress(MemberDirectory.NewRandomNodeId());
        var change = new MemberChange(MemberChangeKind.Add, added.Node, added, spec.StaysLearner);
        await ChangeAsync(http, change, isDryRun, StatusCodes.Status201Created).ConfigureAwait(false);
    }

    /// <summary>Makes a learner a voter, provided that it has caught up with the leader.</summary>
    private async Task PromoteAsync(HttpContext http, RequestTarget target)
    {
        var isDryRun = QueryOptions.Parse(target.Query, QueryFields.DryRun).IsDryRun;
        var member = await RequireMemberAsync(http, target.NameAt(2, "Member")).ConfigureAwait(false);
        var members = directory.Status.Members;
        if (members.Any(found => found is { IsVoter: true, IsLeaving: false } && found.Node == member.Node))
        {
            await RespondAsync(http, isDryRun, member, Unchanged(Voters())).ConfigureAwait(false);
            return;
        }

        var change = new MemberChange(MemberChangeKind.Promote, member.Node, New: null);
        await ChangeAsync(http, change, isDryRun, StatusCodes.Status200OK).ConfigureAwait(false);
    }

    /// <summary>Changes the URL at which peers reach a member.</summary>
    private async Task UpdateAsync(HttpContext http, RequestTarget target)
    {
        var isDryRun = QueryOptions.Parse(target.Query, QueryFields.DryRun).IsDryRun;
        using var document = await JsonInput.ReadAsync(http).ConfigureAwait(false);
        var peerUrl = MembersJson.ReadPeerUrl(document.RootElement);
        var member = await RequireMemberAsync(http, target.NameAt(2, "Member")).ConfigureAwait(false);
        RequireFree(peerUrl, except: member.Node);
        var change = new MemberChange(MemberChangeKind.Update, member.Node, member with { PeerUrl = peerUrl });
        await ChangeAsync(http, change, isDryRun, StatusCodes.Status200OK).ConfigureAwait(false);
    }

    /// <summary>
    /// Replaces a member with a new node. Once the new node has caught up, a single membership change swaps the two.
    /// </summary>
    private async Task ReplaceAsync(HttpContext http, RequestTarget target)
    {
        var isDryRun = QueryOptions.Parse(target.Query, QueryFields.DryRun).IsDryRun;
        using var document = await JsonInput.ReadAsync(http).ConfigureAwait(false);
        var spec = MembersJson.ReadSpec(document.RootElement, mayStayLearner: false);
        await ClientRequest.Of(http).CatchUpAsync().ConfigureAwait(false);
        var name = target.NameAt(2, "Member");
        if (directory.Find(spec.Name) is { } existing)
        {
            RequireSame(spec, existing);
            await ReplaceByMemberAsync(http, name, existing, isDryRun).ConfigureAwait(false);
            return;
        }

        var old = directory.Find(name) ?? throw Missing(name);
        RequireFree(spec.PeerUrl, except: old.Node);
        var added = spec.ToAddress(MemberDirectory.NewRandomNodeId());
        var change = new MemberChange(MemberChangeKind.Replace, old.Node, added);
        await ChangeAsync(http, change, isDryRun, StatusCodes.Status201Created).ConfigureAwait(false);
    }

    /// <summary>
    /// Handles a request to replace a member with a node that is already a member. If that replacement is already
    /// complete or in progress, the request succeeds with no change. Otherwise the replacement starts if the node is a
    /// learner, and is refused if the node is a voter.
    /// </summary>
    private async Task ReplaceByMemberAsync(HttpContext http, string oldName, MemberAddress existing, bool isDryRun)
    {
        var old = directory.Find(oldName);
        var member = StatusOf(existing.Node);
        var isDone = member is { IsVoter: true, IsLeaving: false }
            && (old is null || StatusOf(old.Node) is null or { IsLeaving: true });
        if (isDone || (old is not null && member?.Replaces == old.Node))
        {
            await RespondAsync(http, isDryRun, existing, Unchanged(Voters())).ConfigureAwait(false);
            return;
        }

        if (old is null)
        {
            throw Missing(oldName);
        }

        if (member is null or { IsVoter: true })
        {
            var refused = Unchanged(Voters()) with { Refusal = RefusalReason(old, existing, member) };
            if (!isDryRun)
            {
                throw Refusal(refused.Refusal, refused, existing);
            }

            await RespondAsync(http, isDryRun, existing, refused).ConfigureAwait(false);
            return;
        }

        var change = new MemberChange(MemberChangeKind.Replace, old.Node, existing);
        await ChangeAsync(http, change, isDryRun, StatusCodes.Status200OK).ConfigureAwait(false);
    }

    private static string RefusalReason(MemberAddress old, MemberAddress existing, MemberStatus? member)
    {
        const string expected =
            "The change was refused: property 'name': expected the name of a new node or of a learner, found ";
        return old.Node == existing.Node ? $"{expected}{existing.Name} itself: a node cannot replace itself."
            : member is { IsLeaving: false }
                ? $"{expected}{existing.Name}, which is already a voter. Remove {old.Name} to keep only "
                    + $"{existing.Name}, or replace {old.Name} with a node of another name."
            : $"{expected}{existing.Name}, which is leaving. Choose another name.";
    }

    private async Task DeleteAsync(HttpContext http, RequestTarget target)
    {
        var isDryRun = QueryOptions.Parse(target.Query, QueryFields.DryRun).IsDryRun;
        var member = await RequireMemberAsync(http, target.NameAt(2, "Member")).ConfigureAwait(false);
        var change = new MemberChange(MemberChangeKind.Remove, member.Node, New: null);
        await ChangeAsync(http, change, isDryRun, StatusCodes.Status200OK).ConfigureAwait(false);
    }

    private static ProblemException Missing(string name) => new(
        Problem.MemberNotFound, $"Member: expected the name of a member, found {Problem.Quote(name)}.");

    private static void RequireSame(NewMemberSpec spec, MemberAddress existing)
    {
        if (existing.PeerUrl.Length > 0 && existing.PeerUrl != spec.PeerUrl)
        {
            throw new ProblemException(
                Problem.MemberExists,
                $"{spec.Name} is already a member, with the peer URL {existing.PeerUrl}, not {spec.PeerUrl}. Choose "
                + "another name for a new node; a member that moved publishes its new address when it starts.");
        }
    }

    private static MemberChangePlan Unchanged(ulong[] voters) =>
        new(null, voters, voters, MembersJson.QuorumOf(voters.Length), MembersJson.ToleratedOf(voters.Length));

    private MemberStatus? StatusOf(ulong node)
    {
        foreach (var member in directory.Status.Members)
        {
            if (member.Node == node)
            {
                return member;
            }
        }

        return null;
    }

    private ulong[] Voters() =>
        [.. directory.Status.Members.Where(member => member.IsVoter).Select(member => member.Node)];

    private void RequireFree(string peerUrl, ulong except = 0)
    {
        if (directory.FindByPeerUrl(peerUrl) is { } holder && holder.Node != except)
        {
            throw new ProblemException(
                Problem.MemberExists,
                $"Property 'peerUrl': expected an unused address, found {peerUrl}, which belongs to {holder.Name}.");
        }
    }

    private async Task<MemberAddress> RequireMemberAsync(HttpContext http, string name)
    {
        await ClientRequest.Of(http).CatchUpAsync().ConfigureAwait(false);
        return directory.Find(name) ?? throw Missing(name);
    }

    private async Task ChangeAsync(HttpContext http, MemberChange change, bool isDryRun, int status)
    {
        var member = change.New ?? directory.Find(change.Node);
        MemberChangePlan plan;
        try
        {
            plan = await ClientRequest.Of(http).ChangeMembersAsync(change, isDryRun)
                .ConfigureAwait(false);
        }
        catch (MemberChangeRefusedException refused)
        {
            throw await RefusalAsync(change, refused, http).ConfigureAwait(false);
        }

        http.Response.StatusCode = isDryRun ? StatusCodes.Status200OK : status;
        await RespondAsync(http, isDryRun, member, plan).ConfigureAwait(false);
    }

    /// <summary>
    /// Builds the error for a refused change, including the resulting quorum if a dry run can still compute it.
    /// </summary>
    private async Task<ProblemException> RefusalAsync(
        MemberChange change, MemberChangeRefusedException refused, HttpContext http)
    {
        MemberChangePlan? plan = null;
        try
        {
            plan = await ClientRequest.Of(http).ChangeMembersAsync(change, isDryRun: true).ConfigureAwait(false);
        }
        catch (KvorumException)
        {
            // The plan is optional, so report the refusal without it.
        }

        return Refusal(refused.Message, plan, change.New);
    }

    private ProblemException Refusal(string why, MemberChangePlan? plan, MemberAddress? added) =>
        new(Problem.ChangeRefused, why)
        {
            More = plan is null ? null : ServerJson.ToObject(MembersJson.PlanOf(directory, plan, added)),
        };

    private async Task RespondAsync(HttpContext http, bool isDryRun, MemberAddress? member, MemberChangePlan plan)
    {
        if (!isDryRun)
        {
            await ClientRequest.Of(http).TryCatchUpAsync().ConfigureAwait(false);
        }

        var id = member is null ? null : MembersJson.IdText(member.Node);
        var response = ServerJson.ToObject(
            new ChangeResult(member?.Name, id, isDryRun, Allowed: plan.Refusal is null, plan.Refusal),
            MembersJson.PlanOf(directory, plan, member),
            MembersJson.ReportOf(directory));
        await JsonResponse.WriteAsync(http, response, http.Response.StatusCode).ConfigureAwait(false);
    }
}
