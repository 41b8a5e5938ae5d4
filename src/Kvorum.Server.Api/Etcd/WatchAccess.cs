using System.Threading.Channels;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Auth;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// Ends the watchers of one stream when their caller loses access, in the way that each kind of client understands.
/// Used only by the stream's write loop, unless stated otherwise.
/// </summary>
internal sealed class WatchAccess(GrpcCall call, WatcherSet watchers, ChannelWriter<WatchWork> work)
{
    private volatile bool _isSignalQueued;
    private ulong _checkedAuthRevision;

    /// <summary>Whether the stream is ending because the caller may use none of its watchers any more.</summary>
    public bool IsLost { get; private set; }

    /// <summary>Returns the reason with which a new watcher is rejected, or throws to fail the whole stream.</summary>
    public string Reject(Refusal refusal, AccessRequirement need)
    {
        // A token that another node issued while it had no quorum is valid only on that node, so a client with such a
        // token must log in again. So must one whose token is unknown to a node that is still warming up. etcd's Go
        // client logs in again only after the whole stream fails, so throw for it. Other clients log in again when the
        // watcher is cancelled.
        call.CountRefusal(failure: null);
        var refused = call.Caller.Refuse(refusal, need);
        return refusal is Refusal.InvalidToken && (call.Caller.HasLocalToken || call.IsNodeWarmingUp)
            && call.IsGoClient
            ? throw EtcdErrors.LogInAndResume(refused)
            : EtcdErrors.CancelReasonOf(refused);
    }

    /// <summary>
    /// Queues a permission check if users or roles have changed, or if the caller's login has become invalid. Other
    /// changes of the authentication state are ignored: every login by another user is such a change, and these are too
    /// frequent to wake the stream for. Callable from any thread.
    /// </summary>
    public void OnAuthChanged()
    {
        var revision = call.Caller.Auth is { IsEnabled: true } state ? state.Revision : 0;
        if (!_isSignalQueued
            && (revision != _checkedAuthRevision
                || call.Caller.Check(new AccessRequirement(Access.User)) is not Refusal.None))
        {
            _isSignalQueued = true;
            _checkedAuthRevision = revision;
            work.TryWrite(AccessChanged.Signal);
        }
    }

    /// <summary>Checks every watcher, in response to <see cref="AccessChanged"/>.</summary>
    public void CheckAll()
    {
        _isSignalQueued = false;
        foreach (var watcher in watchers.Open.ToArray())
        {
            // An earlier check may have ended this watcher too.
            if (watchers.Contains(watcher))
            {
                _ = EndIfRefused(watcher);
            }
        }
    }

    /// <summary>If the caller may no longer use this watcher, ends it and all others that have lost access.</summary>
    public bool EndIfRefused(StreamWatcher watcher)
    {
        var need = NeedOf(watcher);
        var refusal = call.Caller.IsAuthKnown ? call.Caller.Check(need) : throw new AuthUnknownException();
        if (refusal is Refusal.None)
        {
            return false;
        }

        if (refusal is not Refusal.PermissionDenied)
        {
            throw EtcdErrors.LogInAndResume(call.Caller.Refuse(refusal, need));
        }

        StreamWatcher[] denied =
        [
            .. watchers.Open.Where(one => one == watcher || call.Caller.Check(NeedOf(one)) == refusal),
        ];

        // etcd's Go client drops the reason of an established watcher's cancellation. After the end of the stream it
        // creates its watchers again, and reports their refusal. A permitted watcher might be unable to resume.
        if (denied.Length == watchers.Count && call is { IsGoClient: true, IsJson: false })
        {
            IsLost = true;
            throw EtcdErrors.LogInAndResume(call.Caller.Refuse(refusal, need));
        }

        foreach (var one in denied)
        {
            var reason = EtcdErrors.CancelReasonOf(call.Caller.Refuse(refusal, NeedOf(one)));
            watchers.End(one, compactedRevision: 0, reason);
        }

        if (call.IsJson && watchers.Count == 0)
        {
            // End the stream too, because Patroni, a JSON gateway client, ignores cancelled watchers.
            work.TryComplete();
        }

        return true;

        static AccessRequirement NeedOf(StreamWatcher one) =>
            AccessRequirement.Read(one.Watcher.Options.Key, one.Watcher.Options.RangeEnd);
    }
}
