namespace Kvorum.Server;

/// <summary>How long a request may wait. Reading the token can allocate it, so do that only to wait.</summary>
internal interface IRequestDeadline
{
    TimeSpan Remaining { get; }

    CancellationToken Cancel { get; }
}
