using Kvorum.Kv;

namespace Kvorum.Server.Requests;

/// <summary>Error texts, shared by all APIs, for a request whose response or effect is too large.</summary>
internal static class OversizedResponse
{
    public const string Refused =
        "the response would exceed 1,000,000 rows, 64 MiB or a twelfth of the node's memory, so nothing was changed; "
        + "ask for a smaller range, with a limit, or without previous values";

    public const string DeleteRefused =
        "the node lacks the memory to delete so many keys at once, so nothing was changed; delete a part of the range, "
        + "compact the history, and repeat";

    /// <summary>
    /// The error text for a request that was applied, but whose result was too large to keep
    /// (<see cref="CommandResult.IsDetailDropped"/>).
    /// </summary>
    public static string Applied(in CommandResult result) =>
        $"the request was applied at revision {result.Revision}"
        + (result.Detail is TxnResult txn ? $" and its compares {(txn.Succeeded ? "held" : "failed")}" : "")
        + ", but its response is too large to return; do not repeat it, read the keys at or before that revision";
}
