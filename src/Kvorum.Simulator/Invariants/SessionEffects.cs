using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Checks invariant K3: a command that carries a client session id and sequence number takes effect at most once, and
/// its duplicates get the same response or are refused. When a log entry expires a session, this class forgets the
/// session too, so that the client can open it again.
/// </summary>
internal sealed class SessionEffects
{
    private readonly Dictionary<UInt128, ulong> _lastUsed = [];
    private readonly Dictionary<(UInt128, ulong), (LogIndex Index, CommandStatus Status, long Revision, long Count)>
        _responses = [];

    /// <returns>
    /// True if the command had no new effect: it was a retry that got the earlier response again, or it failed with a
    /// session error.
    /// </returns>
    public bool Applied(LogIndex index, Command command, in CommandResult result, out string? problem)
    {
        problem = null;
        if (command is ExpireSessions { LastUsedBefore: var before })
        {
            Expire(before);
        }

        if (command.Session is not { } stamp)
        {
            return false;
        }

        var isKnown = _lastUsed.ContainsKey(stamp.Client);
        if (isKnown)
        {
            _lastUsed[stamp.Client] = index.Value;
        }

        if (result.Status is CommandStatus.UnknownSession or CommandStatus.SequenceTooOld
            or CommandStatus.SequenceReused)
        {
            problem = isKnown && result.Status is CommandStatus.UnknownSession
                ? $"The command at index {index} was refused because its session is unknown; it was used before."
                : null;
            return true;
        }

        if (result.Status is CommandStatus.PermissionDenied or CommandStatus.UserEmpty or CommandStatus.QuotaExceeded)
        {
            return false; // From cluster version 6 on, a command that is refused for these reasons opens no session.
        }

        _lastUsed[stamp.Client] = index.Value;
        if (result.Status is CommandStatus.SpaceExceeded
            || _responses.TryAdd((stamp.Client, stamp.Sequence), (index, result.Status, result.Revision, result.Count)))
        {
            return false;
        }

        var first = _responses[(stamp.Client, stamp.Sequence)];
        if ((first.Status, first.Revision, first.Count) == (result.Status, result.Revision, result.Count))
        {
            return true;
        }

        problem = $"The command at index {index} duplicates the one at index {first.Index} and returned "
            + $"{result.Status}, revision {result.Revision}, count {result.Count}, after {first.Status}, "
            + $"{first.Revision}, {first.Count}: it took effect twice.";
        return true;
    }

    private void Expire(ulong before)
    {
        List<UInt128> idle = [];
        foreach (var (client, lastUsed) in _lastUsed)
        {
            if (lastUsed < before)
            {
                idle.Add(client);
            }
        }

        foreach (var client in idle)
        {
            _lastUsed.Remove(client);

            // Remove all of the client's responses. Its sequence numbers are consecutive, so stop at the first missing
            // one.
            for (var sequence = 1UL; _responses.ContainsKey((client, sequence)); sequence++)
            {
                _responses.Remove((client, sequence));
            }
        }
    }
}
