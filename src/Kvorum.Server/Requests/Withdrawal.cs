using Kvorum.Node;

namespace Kvorum.Server.Requests;

/// <summary>Why a member serves no data, although it keeps voting, replicating and showing its status.</summary>
internal enum Withdrawal
{
    None,

    /// <summary>The store has never taken a write, although backups of its cluster hold data.</summary>
    DataLost,

    /// <summary>The node's state hash differs from that of a majority of the voters.</summary>
    Diverged,
}

/// <summary>Refuses a request for data. The message names no path, because any client may receive it.</summary>
internal sealed class WithdrawnException(Withdrawal withdrawal) : KvorumException(
    withdrawal is Withdrawal.DataLost
        ? "This node serves no data, because it started without data although its cluster has backups. Unless "
            + "another member has the data, restore it with 'kvorum snapshot restore', or move the backups away to "
            + "start afresh; 'kvorum doctor' names them."
        : "This node serves no data, because its state differs from that of a majority. Use another member. Only "
            + "'kvorum snapshot save --local' saves this node's data.")
{
    public override bool IsSafeToRetry => true;
}
