using Kvorum.Kv;
using Kvorum.Node;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server;

/// <summary>Calls to the node that reserve the memory of their results before rows are copied.</summary>
internal static class BudgetedReads
{
    /// <summary>Tries of a read whose result grows while it waits for memory.</summary>
    private const int TriesMax = 4;

    /// <summary>Reserves row by row. A read that does not fit is measured, waits for that much, and reruns.</summary>
    /// <param name="copies">How many times their size the rows occupy until they are sent.</param>
    /// <exception cref="OverloadedException">The memory did not become free in time.</exception>
    public static async Task<RangeResult> ReadAsync(
        this IKvorum kvorum, RequestMemory memory, RangeQuery query, Consistency consistency, TimeSpan timeout,
        CancellationToken cancel, int copies = 1)
    {
        var reservation = memory.Response;
        var missingBytes = 0L;
        query = query with
        {
            TryReserve = (rows, rowBytes) =>
            {
                var bytes = (rowBytes * copies) + ((long)rows * MemoryCosts.RowBytes);
                missingBytes = missingBytes == 0 && reservation.TryGrow(bytes) ? 0 : bytes;
                return missingBytes == 0;
            },
        };
        for (var tries = 1; ; tries++)
        {
            var result = await kvorum.ReadAsync(query, consistency, timeout, cancel).ConfigureAwait(false);
            if (missingBytes == 0)
            {
                return result;
            }

            if (tries == TriesMax)
            {
                throw reservation.Refuse(missingBytes);
            }

            await reservation.GrowAsync(missingBytes, MemoryCosts.WaiterBytes, cancel).ConfigureAwait(false);
            missingBytes = 0;
            consistency = Consistency.Local; // The first try has confirmed that this node is current.
        }
    }

    /// <summary>The same for a REST request.</summary>
    public static Task<RangeResult> ReadAsync(
        this IKvorum kvorum, HttpContext http, RangeQuery query, Consistency consistency, TimeSpan timeout,
        int copies = 1) =>
        kvorum.ReadAsync(RequestMemory.Of(http), query, consistency, timeout, http.RequestAborted, copies);

    /// <summary>
    /// Reserves what a command would return on this node's current state. It comes before the proposal, because a
    /// write can be refused only then.
    /// </summary>
    /// <exception cref="OverloadedException">The memory did not become free in time.</exception>
    public static ValueTask ReserveResponseAsync(
        this IKvorum kvorum, RequestMemory memory, Command command, int copies, CancellationToken cancel)
    {
        var bytes = (long)OperationsOf(command as Txn) * MemoryCosts.OperationBytes;
        var waitingBytes = bytes + MemoryCosts.WaiterBytes;
        if (CommandCost.NeedsView(command))
        {
            // The node itself refuses a result beyond this, and says how to ask for less.
            bytes += copies * Math.Min(ResponseBytesOf(kvorum, command), memory.Budget.ReservationBytesMax / 2);
        }

        // A retry may be owed a recorded result, which only the node knows: it must not be refused for good here.
        bytes = command.Session is null ? bytes : Math.Min(bytes, memory.Budget.ReservationBytesMax);
        return bytes <= MemoryCosts.IncludedBytes ? default : memory.Response.GrowAsync(bytes, waitingBytes, cancel);
    }

    private static long ResponseBytesOf(IKvorum kvorum, Command command)
    {
        try
        {
            using var view = kvorum.OpenView();
            return CommandCost.Of(command, view).ResponseBytes;
        }
        catch (KvorumException)
        {
            return 0; // The state cannot be read; the call that follows waits for it or reports why.
        }
    }

    private static int OperationsOf(Txn? txn) => txn is null
        ? 0
        : txn.Compares.Count + txn.Then.Concat(txn.Else).Sum(static operation => 1 + OperationsOf(operation.Txn));
}
