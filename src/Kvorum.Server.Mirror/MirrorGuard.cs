namespace Kvorum.Server.Mirror;

/// <summary>Takes the mirror out of a Redis that would show protected keys to anybody.</summary>
internal sealed class MirrorGuard(
    MirrorExposure exposure, MirrorKeys keys, RedisConnection connection, MirrorStatusPublisher publisher)
{
    /// <param name="holdsMirror">Whether the keys in Redis are known to be this mirror's.</param>
    /// <exception cref="MirrorException">Redis serves clients without credentials.</exception>
    public async Task RequirePrivateAsync(bool holdsMirror, CancellationToken cancel)
    {
        if (!await exposure.IsExposedAsync(cancel).ConfigureAwait(false))
        {
            return;
        }

        if (holdsMirror)
        {
            await EraseAsync(cancel).ConfigureAwait(false);
        }

        throw new MirrorException(
            MirrorState.Refused,
            "authentication is on, but Redis lets clients read without credentials, so the mirror holds no keys. Give "
                + "Redis's default user a password or turn it off, or set public=true in the URL");
    }

    /// <summary>
    /// Deletes the revision first and the owner last, so that an interrupted run is repeated, and never resumed as a
    /// mirror. It uses no transaction, which a full Redis before 7.4 would refuse.
    /// </summary>
    private async Task EraseAsync(CancellationToken cancel)
    {
        publisher.Update(status => status with { Revision = 0, AppliedIndex = 0, StateHash = 0 });
        await DeleteAsync([keys.Revision, keys.UnleasedRevision, keys.AppliedIndex, keys.StateHash], cancel)
            .ConfigureAwait(false);
        var cursor = "0";
        do
        {
            (cursor, var names) = await connection.ScanAsync(keys, cursor, cancel).ConfigureAwait(false);
            await DeleteAsync([.. names.Where(name => !keys.IsOwn(name))], cancel).ConfigureAwait(false);
        }
        while (cursor is not "0");

        await DeleteAsync([keys.Session, keys.Alive, keys.Node, keys.Cluster], cancel).ConfigureAwait(false);
    }

    private async Task DeleteAsync(object[] names, CancellationToken cancel)
    {
        if (names.Length > 0)
        {
            var responses = await connection.AskAsync([new("DEL", names)], cancel).ConfigureAwait(false);
            MirrorException.ThrowIfRejected(responses);
        }
    }
}
