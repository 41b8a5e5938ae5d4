using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Checks invariant K2: a command that changes keys increments the revision, and any other command leaves it unchanged.
/// </summary>
internal sealed class RevisionSteps
{
    /// <summary>The expected current revision. As in etcd, an empty store is at revision 1.</summary>
    public long Newest { get; private set; } = 1;

    /// <param name="isRepeated">
    /// Whether the command was not executed, because the result is either a session's cached response to an earlier
    /// attempt, which carries that attempt's revision, or a session error.
    /// </param>
    public string? Applied(LogIndex index, Command command, in CommandResult result, bool isRepeated)
    {
        if (isRepeated)
        {
            return null;
        }

        var expected = Newest + (HasWritten(command, result) ? 1 : 0);
        Newest = expected;
        return result.Revision == expected
            ? null
            : $"{command.Kind} at index {index} ({result.Status}) is at revision {result.Revision}; it must be "
                + $"{expected}.";
    }

    private static bool HasWritten(Command command, in CommandResult result)
    {
        if (result.Status is not CommandStatus.Ok)
        {
            return false;
        }

        return command switch
        {
            Put or Append => true,
            DeleteRange or LeaseRevoke or LeaseExpire => result.Count > 0,
            Txn txn => result.Detail is TxnResult detail && HasWritten(txn, detail),
            _ => false,
        };
    }

    private static bool HasWritten(Txn txn, TxnResult detail)
    {
        var branch = detail.Succeeded ? txn.Then : txn.Else;
        for (var i = 0; i < branch.Count; i++)
        {
            if (branch[i].Command is { } command && detail.Results[i] is CommandResult result
                && HasWritten(command, result))
            {
                return true;
            }
        }

        return false;
    }
}
