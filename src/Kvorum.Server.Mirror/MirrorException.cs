using Kvorum.Protocol.Resp;

namespace Kvorum.Server.Mirror;

/// <summary>An error that ends a mirror session. The mirror retries automatically.</summary>
/// <param name="message">The problem and its remedy.</param>
internal sealed class MirrorException(MirrorState state, string message) : Exception(message)
{
    public MirrorState State { get; } = state;

    /// <summary>
    /// Whether the mirror only needs to restart its session, as opposed to waiting until a problem has been fixed.
    /// </summary>
    public bool IsRestart { get; init; }

    /// <summary>Whether the mirror cannot resume from its revision, so that all keys must be rewritten.</summary>
    public bool NeedsResync { get; init; }

    /// <summary>Converts a Redis error response into an exception that explains the problem.</summary>
    public static MirrorException OfRedis(string error, string rejected = "a command")
    {
        // Strip the arguments that Redis echoes for an unknown command, because they may contain a password or a value.
        error = error.Split(", with args")[0];
        var code = error.Split(' ')[0];
        var isClusterMode = code is "CROSSSLOT" or "ASK" or "CLUSTERDOWN" or "TRYAGAIN"
            || Has("MOVED ") || Has("in cluster mode");
        return code switch
        {
            "LOADING" => new(MirrorState.Unreachable, "Redis is still loading its data"),
            "WRONGPASS" => new(MirrorState.Refused, $"the user or the password in the URL is wrong ({error})"),
            "NOAUTH" => new(MirrorState.Refused, $"Redis requires a password, and the URL has none ({error})"),
            _ when Has("OOM ") => new(
                MirrorState.Full,
                $"Redis is out of memory ({error}). The mirror is paused; raise the server's maxmemory, or delete "
                    + "other programs' keys there. Before Redis 7.4, deleting keys from the store may free nothing"),
            _ when isClusterMode => new(
                MirrorState.Refused,
                $"Redis runs in cluster mode ({error}). The mirror needs database 0, a prefix with a hash tag such "
                    + "as ?prefix={kvorum}: and the address of the primary that serves the tag's slot. Or use a "
                    + "standalone server (cluster-enabled no)"),
            _ => new(MirrorState.Refused, $"Redis rejected {rejected}: {error}"),
        };

        bool Has(string text) => error.Contains(text, StringComparison.Ordinal);
    }

    /// <summary>
    /// Throws an exception for the first error among the Redis responses, if any. The first error is used because the
    /// error returned by EXEC does not say why the transaction failed.
    /// </summary>
    public static void ThrowIfRejected(IEnumerable<RespValue> responses)
    {
        if (responses.FirstOrDefault(response => response.IsError) is { IsError: true } error)
        {
            throw OfRedis(error.Text);
        }
    }
}
