namespace Kvorum.Server;

/// <summary>One user's requests and resources on this node.</summary>
/// <param name="User">Empty for anonymous callers, and for all callers while authentication is off.</param>
/// <param name="RequestsPerSecond">Over the last five to ten seconds.</param>
/// <param name="Requests">Since the process started, including those refused. Creating a watcher counts too.</param>
/// <param name="Refused">For overload, a quota, credentials or permissions.</param>
/// <param name="MemoryBytes">Its part of the client memory budget.</param>
internal sealed record UserLoad(
    string User, double RequestsPerSecond, long Requests, long Refused, int Connections, int Streams, int Watchers,
    long MemoryBytes);
