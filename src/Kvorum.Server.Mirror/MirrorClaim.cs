using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Mirror;

/// <summary>
/// A file in the data directory that records that this node has written a mirror to a Redis target. The mirror's
/// metadata keys in Redis are not enough, because Redis may evict them, even while the node is down. The file is not
/// synced, because losing it is safe: the mirror then either does a full resynchronization or refuses to overwrite
/// existing keys.
/// </summary>
internal sealed class MirrorClaim(string dataPath, MirrorTarget target, ILogger logger)
{
    private readonly string _path = Path.Combine(dataPath, DataPathCheck.MirrorFileName);
    private readonly string _line = $"{target}\n";
    private bool _isMade;

    public bool IsMade()
    {
        try
        {
            _isMade = _isMade || (new FileInfo(_path) is { Exists: true } file && file.Length == _line.Length
                && File.ReadAllText(_path) == _line);
            return _isMade;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    public void Make()
    {
        if (IsMade())
        {
            return;
        }

        _isMade = true;
        try
        {
            File.WriteAllText(_path, _line);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            logger.MirrorClaimNotSaved(target.ToString(), error.Message);
        }
    }
}
