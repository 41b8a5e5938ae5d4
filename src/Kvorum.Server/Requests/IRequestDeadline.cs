namespace Kvorum.Server;

/// <summary>
/// A request's remaining time and cancellation token. Accessing the token may allocate it, so do that only when about
/// to wait.
/// </summary>
internal interface IRequestDeadline
{
    TimeSpan Remaining { get; }

    CancellationToken Cancel { get; }
}
