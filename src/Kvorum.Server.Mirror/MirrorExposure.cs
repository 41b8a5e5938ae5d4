using Kvorum.Protocol.Resp;

namespace Kvorum.Server.Mirror;

/// <summary>Tells whether Redis would give keys that need a login to a client without credentials.</summary>
/// <param name="needsLogin">Whether the store admits only users; null while the node does not know that yet.</param>
/// <remarks>It serves one session, so that a restarted Redis is asked before it gets any key.</remarks>
internal sealed class MirrorExposure(MirrorTarget target, Func<bool?> needsLogin, TimeProvider time)
{
    private long? _refusedAt;

    /// <summary>Call it after reading the keys that are to be written, so that it knows their protection.</summary>
    /// <exception cref="MirrorException">Redis has neither served nor refused a read.</exception>
    public async ValueTask<bool> IsExposedAsync(CancellationToken cancel)
    {
        while (!target.IsPublic)
        {
            switch (needsLogin())
            {
                case null:
                    await Task.Delay(MirrorLimits.MaintenanceInterval, time, cancel).ConfigureAwait(false);
                    break;
                case true when _refusedAt is not { } at || time.GetElapsedTime(at) >= MirrorLimits.ExposureInterval:
                    var isServed = await ServesStrangersAsync(cancel).ConfigureAwait(false);
                    _refusedAt = isServed ? null : time.GetTimestamp();
                    return isServed;
                default:
                    return false;
            }
        }

        return false;
    }

    private static bool IsRefusal(RespValue response) => response.IsError
        && (response.Text.Split(' ')[0] is "NOAUTH" or "NOPERM"
            || response.Text.StartsWith("ERR unknown command", StringComparison.Ordinal));

    private async Task<bool> ServesStrangersAsync(CancellationToken cancel)
    {
        // An ACL permits each command separately. SCAN shows the names of all keys, whatever its key patterns are.
        // GETEX and GETDEL count as writes, and an administrator can grant itself the rest.
        var key = new MirrorKeys(target.Prefix).Absent;
        RedisRequest[] requests =
        [
            new("SELECT", target.Database), new("GET", key), new("MGET", key), new("GETRANGE", key, 0, 0),
            new("LRANGE", key, 0, 0), new("DUMP", key), new("SCAN", 0, "MATCH", key, "COUNT", 1),
            new("GETEX", key), new("GETDEL", key), new("ACL", "USERS"),
        ];
        List<RespValue> responses;
        try
        {
            responses = await RedisConnection.AskAsStrangerAsync(target, requests, cancel).ConfigureAwait(false);
        }
        catch (MirrorException) when (target.CertificatePath is not null)
        {
            return false; // A server that requires certificates ends the handshake or the connection.
        }

        if (target.Database != 0 && IsRefusal(responses[0]))
        {
            return false;
        }

        var reads = responses[1..].FindAll(response => !IsRefusal(response));
        if (reads.TrueForAll(response => response.IsError))
        {
            MirrorException.ThrowIfRejected(reads); // Such as LOADING, which proves nothing.
        }

        return reads.Count > 0;
    }
}
