namespace Kvorum.Server.Requests;

/// <summary>Counts calls by the API version that etcd's Go client announces. Thread-safe without a lock.</summary>
internal sealed class ClientVersions
{
    public const string Header = "client-api-version";

    /// <summary>
    /// The versions that are counted. Clients control the header, so any other value counts as unknown.
    /// </summary>
    private static readonly string[] Names = ["unknown", "3.3", "3.4", "3.5", "3.6", "3.7", "3.8", "3.9"];

    private readonly long[] _unary = new long[Names.Length];
    private readonly long[] _streams = new long[Names.Length];

    public void Count(bool isStream, string? version) =>
        Interlocked.Increment(ref (isStream ? _streams : _unary)[Math.Max(0, Array.IndexOf(Names, version))]);

    /// <summary>
    /// Returns the number of calls for each client version that has been seen. The entry "unknown" is always included.
    /// </summary>
    public IEnumerable<(string Version, long Calls)> Of(bool isStream) => Names
        .Select((name, i) => (Version: name, Calls: Volatile.Read(ref (isStream ? _streams : _unary)[i])))
        .Where((row, i) => i == 0 || row.Calls > 0);
}
