namespace Kvorum.Server.Mirror;

/// <summary>Takes the mirror out of a Redis that would show protected keys to anybody.</summary>
internal sealed partial class MirrorSession
{
    /// <param name="holdsMirror">Whether the keys in Redis are known to be this mirror's.</param>
    /// <exception cref="MirrorException">Redis serves clients without credentials.</exception>
    private async Task RequirePrivateAsync(bool holdsMirror, CancellationToken cancel)
    {
        if (!await _exposure.IsExposedAsync(cancel).ConfigureAwait(false))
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
        _publisher.Update(status => status with { Revision = 0, AppliedIndex = 0, StateHash = 0 });
        await DeleteAsync([_keys.Revision, _keys.UnleasedRevision, _keys.AppliedIndex, _keys.StateHash], cancel)
            .ConfigureAwait(false);
        var cursor = "0";
        do
        {
            (cursor, var names) = await ScanAsync(cursor, cancel).ConfigureAwait(false);
            await DeleteAsync([.. names.Where(name => !_keys.IsOwn(name))], cancel).ConfigureAwait(false);
        }
        while (cursor is not "0");

        await DeleteAsync([_keys.Session, _keys.Alive, _keys.Node, _keys.Cluster], cancel).ConfigureAwait(false);
    }

    private async Task DeleteAsync(object[] names, CancellationToken cancel)
    {
        if (names.Length > 0)
        {
            var responses = await _connection.AskAsync([new("DEL", names)], cancel).ConfigureAwait(false);
            MirrorException.ThrowIfRejected(responses);
        }
    }
}
