namespace Kvorum.Server.Load;

/// <summary>One user's requests and resources on this node.</summary>
/// <param name="User">Empty for anonymous callers, and for all callers while authentication is off.</param>
/// <param name="RequestsPerSecond">The average rate over the last five to ten seconds.</param>
/// <param name="Requests">
/// The requests since the process started, including refused ones. Creating a watcher counts as a request.
/// </param>
/// <param name="Refused">The requests refused because of overload, a quota, credentials or permissions.</param>
/// <param name="MemoryBytes">The bytes that the user has reserved from the client memory budget.</param>
internal sealed record UserLoad(
    string User, double RequestsPerSecond, long Requests, long Refused, int Connections, int Streams, int Watchers,
    long MemoryBytes);
