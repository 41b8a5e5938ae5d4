namespace Kvorum.Server.Requests;

/// <summary>
/// A request's remaining time and cancellation token. Reading <c>Cancel</c> may allocate a token source, so read it
/// only when about to wait.
/// </summary>
internal interface IRequestDeadline
{
    TimeSpan Remaining { get; }

    CancellationToken Cancel { get; }

    /// <summary>
    /// Call it before asking the leader for the users and roles. On a node that is not warm, it may wait, or send the
    /// client on to another member before the deadline has passed.
    /// </summary>
    Task BeforeAskingLeaderAsync();
}
