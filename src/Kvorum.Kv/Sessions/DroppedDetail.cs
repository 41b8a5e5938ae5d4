namespace Kvorum.Kv;

/// <summary>
/// Rebuilds the rows in a retried command's result by reading the key history. This is needed if the rows were too
/// large to be stored with the original result in the client's session.
/// </summary>
internal static class DroppedDetail
{
    /// <param name="result">A result with <see cref="CommandResult.IsDetailDropped"/> set.</param>
    /// <param name="view">A view that includes the command's effects.</param>
    /// <returns>The complete result, or the given one if the history is compacted, ambiguous or too large.</returns>
    public static CommandResult Restore(Command command, CommandResult result, IEngineView view, long memoryBytesMax)
    {
        var history = new History(view, memoryBytesMax);
        var before = result.Revision - 1;
        object? detail = (command, result.Detail) switch
        {
            (Put put, _) => history.Previous(put, before),
            (DeleteRange delete, _) => history.Read(new RangeQuery(delete.Key, delete.RangeEnd), before).Rows.ToArray(),
            (Txn txn, TxnResult done) => Restore(txn, done.Succeeded, result.Revision, history),
            _ => null,
        };
        return detail is not null && history.IsComplete
            ? result with { Detail = detail, IsDetailDropped = false }
            : result;
    }

    /// <summary>
    /// Reconstructs a transaction's result. It supports only puts, and range reads that come before or after all the
    /// puts. Other operations are not supported, because the key history has no intermediate states of a transaction,
    /// and does not show which command deleted a key.
    /// </summary>
    private static TxnResult? Restore(Txn txn, bool succeeded, long revision, History history)
    {
        var branch = succeeded ? txn.Then : txn.Else;
        var puts = branch.Count(operation => operation.Put is not null);
        var written = 0;
        var results = new List<object>();
        foreach (var operation in branch)
        {
            if (operation.Put is { } put)
            {
                results.Add(new CommandResult(CommandStatus.Ok, revision, 0, history.Previous(put, revision - 1)));
                written++;
            }
            else if (operation.Range is { } range && (written == 0 || written == puts))
            {
                results.Add(history.Read(range, written == puts ? revision : revision - 1));
            }
            else
            {
                return null;
            }
        }

        return new TxnResult(succeeded, results);
    }

    private sealed class History(IEngineView view, long memoryBytesMax)
    {
        private ResponseBudget _budget = ResponseBudget.Of(memoryBytesMax);

        public bool IsComplete { get; private set; } = true;

        public KeyValue? Previous(Put put, long revision) =>
            put.ReturnPrevious && Read(new RangeQuery(put.Key, default), revision).Rows is [var row] ? row : null;

        public RangeResult Read(RangeQuery query, long revision)
        {
            var past = query.AtRevision > 0 ? query : query with { AtRevision = revision };
            var found = past.Execute(view, ref _budget);
            IsComplete &= found.Status is CommandStatus.Ok && !_budget.IsExceeded;
            return found with { Revision = revision };
        }
    }
}
