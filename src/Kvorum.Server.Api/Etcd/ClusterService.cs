using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// etcd's Cluster service, which lists and changes members. A member added as a voter starts as a learner and is
/// promoted automatically once it has caught up.
/// </summary>
internal sealed class ClusterService(EtcdNode node)
{
    private const string Name = "etcdserverpb.Cluster";

    public IEnumerable<GrpcMethod> Methods() =>
    [
        GrpcMethod.Unary(
            Name, "MemberList", Need.Nothing, V3.MemberListRequest.Parser, ListAsync, isRepeatedByGo: true),
        GrpcMethod.Unary(Name, "MemberAdd", Need.Leader, V3.MemberAddRequest.Parser, AddAsync),
        GrpcMethod.Unary(Name, "MemberRemove", Need.Leader, V3.MemberRemoveRequest.Parser, RemoveAsync),
        GrpcMethod.Unary(Name, "MemberUpdate", Need.Leader, V3.MemberUpdateRequest.Parser, UpdateAsync),
        GrpcMethod.Unary(Name, "MemberPromote", Need.Leader, V3.MemberPromoteRequest.Parser, PromoteAsync),
    ];

    private async ValueTask<V3.MemberListResponse> ListAsync(V3.MemberListRequest request, GrpcCall call)
    {
        await call.WaitOrReferAsync(needsLeader: request.Linearizable).ConfigureAwait(false);
        var consistency = request.Linearizable ? Consistency.Linearizable : Consistency.Local;
        await call.CatchUpAsync(consistency).ConfigureAwait(false);
        var response = new V3.MemberListResponse { Header = node.Header(0) };
        response.Members.AddRange(Members());
        return response;
    }

    private async ValueTask<V3.MemberAddResponse> AddAsync(V3.MemberAddRequest request, GrpcCall call)
    {
        var url = PeerUrlOf(request.PeerURLs);
        await call.CatchUpAsync().ConfigureAwait(false);
        RequireFree(url, except: 0);

        // Allow one permanent learner, like etcd's max-learners. Learners that await promotion do not count.
        if (request.IsLearner
            && node.Status.Members.Any(member => member is { IsVoter: false, IsJoining: false }))
        {
            throw EtcdErrors.Failed("etcdserver: too many learner members in cluster");
        }

        // The name stays empty until the new node starts and publishes it.
        var added = new MemberAddress(MemberDirectory.NewRandomNodeId(), "", url, []);
        var change = new MemberChange(MemberChangeKind.Add, added.Node, added, StaysLearner: request.IsLearner);
        await ChangeAsync(change, EtcdErrors.QuorumInDanger(), call).ConfigureAwait(false);
        var response = new V3.MemberAddResponse
        {
            Header = node.Header(0),
            Member = new V3.Member
            {
                ID = added.Node,
                PeerURLs = { MemberUrl.WithPort(url) },
                IsLearner = request.IsLearner,
            },
        };
        response.Members.AddRange(Members());
        return response;
    }

    private async ValueTask<V3.MemberRemoveResponse> RemoveAsync(V3.MemberRemoveRequest request, GrpcCall call)
    {
        await RequireMemberAsync(request.ID, call).ConfigureAwait(false);
        var change = new MemberChange(MemberChangeKind.Remove, request.ID, New: null);
        var isLastVoter = node.Status.Members.Count(member => member.IsVoter) == 1;
        await ChangeAsync(change, isLastVoter ? EtcdErrors.QuorumInDanger() : EtcdErrors.Unhealthy(), call)
            .ConfigureAwait(false);
        var response = new V3.MemberRemoveResponse { Header = node.Header(0) };
        response.Members.AddRange(Members());
        return response;
    }

    private async ValueTask<V3.MemberUpdateResponse> UpdateAsync(V3.MemberUpdateRequest request, GrpcCall call)
    {
        var url = PeerUrlOf(request.PeerURLs);
        var member = await RequireMemberAsync(request.ID, call).ConfigureAwait(false);
        RequireFree(url, except: request.ID);
        var known = node.Context.Members.AddressOf(member);
        var moved = known with { Name = NameOf(member), PeerUrl = url };
        var change = new MemberChange(MemberChangeKind.Update, request.ID, moved);
        await ChangeAsync(change, EtcdErrors.QuorumInDanger(), call).ConfigureAwait(false);
        var response = new V3.MemberUpdateResponse { Header = node.Header(0) };
        response.Members.AddRange(Members());
        return response;
    }

    private async ValueTask<V3.MemberPromoteResponse> PromoteAsync(V3.MemberPromoteRequest request, GrpcCall call)
    {
        var member = await RequireMemberAsync(request.ID, call).ConfigureAwait(false);
        if (member.IsVoter)
        {
            throw EtcdErrors.Failed("etcdserver: can only promote a learner member");
        }

        var change = new MemberChange(MemberChangeKind.Promote, request.ID, New: null);
        var notInSync =
            EtcdErrors.Failed("etcdserver: can only promote a learner member which is in sync with leader");
        await ChangeAsync(change, notInSync, call).ConfigureAwait(false);
        var response = new V3.MemberPromoteResponse { Header = node.Header(0) };
        response.Members.AddRange(Members());
        return response;
    }

    private static async Task ChangeAsync(MemberChange change, GrpcException refusal, GrpcCall call)
    {
        try
        {
            await call.ChangeMembersAsync(change, isDryRun: false)
                .ConfigureAwait(false);
        }
        catch (MemberChangeRefusedException refused)
        {
            throw new GrpcException(refusal.Code, refusal.Detail, refused);
        }

        await call.TryCatchUpAsync().ConfigureAwait(false);
    }

    private async Task<MemberStatus> RequireMemberAsync(ulong id, GrpcCall call)
    {
        await call.CatchUpAsync().ConfigureAwait(false);
        foreach (var member in node.Status.Members)
        {
            if (member.Node == id)
            {
                return member;
            }
        }

        throw new GrpcException(GrpcStatusCode.NotFound, "etcdserver: member not found");
    }

    private void RequireFree(string peerUrl, ulong except)
    {
        if (node.Context.Members.FindByPeerUrl(peerUrl) is { } holder && holder.Node != except)
        {
            throw EtcdErrors.Failed("etcdserver: Peer URLs already exists");
        }
    }

    private IEnumerable<V3.Member> Members()
    {
        foreach (var member in node.Status.Members)
        {
            var address = node.Context.Members.AddressOf(member);
            yield return new V3.Member
            {
                ID = member.Node,
                Name = NameOf(member),
                PeerURLs = { address.PeerUrl.Length > 0 ? [MemberUrl.WithPort(address.PeerUrl)] : [] },
                ClientURLs = { address.ClientUrls.Select(MemberUrl.WithPort) },
                IsLearner = !member.IsVoter,
            };
        }
    }

    /// <summary>Returns the member's name, which is empty until the member has started.</summary>
    private string NameOf(in MemberStatus member) =>
        member.Address is { Name: "", PeerUrl.Length: > 0 } ? "" : node.Context.Members.NameOf(member.Node);

    /// <summary>
    /// Validates and returns the peer URL. There must be exactly one, with a scheme, host and port but no path or
    /// query.
    /// </summary>
    private static string PeerUrlOf(Google.Protobuf.Collections.RepeatedField<string> urls)
    {
        if (urls.Count != 1 || !Uri.TryCreate(urls[0], UriKind.Absolute, out var url)
            || (url.Scheme != Uri.UriSchemeHttp && url.Scheme != Uri.UriSchemeHttps)
            || (url.IsDefaultPort && !urls[0].TrimEnd('/').EndsWith($":{url.Port}", StringComparison.Ordinal))
            || url.AbsolutePath != "/" || url.Query.Length > 0)
        {
            throw new GrpcException(GrpcStatusCode.InvalidArgument, "etcdserver: given member URLs are invalid");
        }

        return MemberUrl.Stored(url);
    }
}
