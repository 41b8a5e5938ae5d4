using Kvorum.Client;
using Kvorum.Commands.Keys;

namespace Kvorum.Commands.Undo;

/// <summary>
/// Applies an undo plan in small transactions. It skips keys that have changed since the plan was previewed.
/// </summary>
internal sealed class UndoRun(KvorumClient cluster, UndoPlan plan, TextWriter warnings, CancellationToken cancel)
{
    /// <summary>
    /// The maximum number of changes per transaction. It is half of the default --max-txn-ops, because each change is a
    /// nested transaction whose operations count toward the same limit.
    /// </summary>
    internal const int BatchMax = 64;

    private const int BatchBytesMax = 256 << 10;
    private const int WarningsMax = 20;

    /// <summary>
    /// The applied changes, with their revisions, that <see cref="KeepLaterDeletesAsync"/> has not checked yet.
    /// </summary>
    private readonly List<(UndoChange Change, long Revision)> _unchecked = [];

    private UndoTally _tally = plan.Tally;
    private int _skippedCount;

    /// <summary>Called before each transaction.</summary>
    public Func<Task> BeforeWrite { get; init; } = () => Task.CompletedTask;

    public async Task RunAsync()
    {
        var range = KeyRange.Prefix(plan.Request.Prefix);
        var deletes = new LaterDeletes(cluster, range, plan.Previewed, plan.MayRecreate);
        await using var closes = deletes.ConfigureAwait(false);
        var revision = await UndoPreview.RevisionAsync(cluster, range, cancel).ConfigureAwait(false);
        await deletes.CatchUpAsync(revision, cancel).ConfigureAwait(false);
        while (plan.Next(BatchMax, BatchBytesMax) is [_, ..] batch)
        {
            await BeforeWrite().ConfigureAwait(false);
            cancel.ThrowIfCancellationRequested();
            await ApplyAsync(plan.IsMoving ? await FinishMovesAsync(batch).ConfigureAwait(false) : batch, deletes)
                .ConfigureAwait(false);
            if (_unchecked.Count >= BatchMax || _tally.Total == plan.Count || cancel.IsCancellationRequested)
            {
                await KeepLaterDeletesAsync(deletes).ConfigureAwait(false);
            }

            plan.Advance(_tally);
        }

        if (deletes.IsIncomplete)
        {
            await warnings.WriteLineAsync(
                "The history since the preview was compacted: a key that was created and deleted again meanwhile "
                + "counted as unchanged.").ConfigureAwait(false);
        }
    }

    /// <summary>Turns the moves that an earlier release left half done into changes that recreate the item.</summary>
    private async Task<List<UndoChange>> FinishMovesAsync(List<UndoChange> batch)
    {
        List<UndoChange> changes = [];
        foreach (var change in batch)
        {
            var isBegun = change.IsMove
                && (await cluster.GetAsync(change.Key).ConfigureAwait(false))?.CreateRevision != change.ExpectedRevision
                && await cluster.GetAsync(change.MovedKey).ConfigureAwait(false) is null;
            changes.Add(isBegun ? change with { IsMove = false, ExpectedRevision = 0 } : change);
        }

        return changes;
    }

    /// <summary>Applies one batch. It ignores cancellation, so that the plan's tally stays exact.</summary>
    private async Task ApplyAsync(List<UndoChange> batch, LaterDeletes deletes)
    {
        List<UndoChange> changes = [];
        foreach (var change in batch)
        {
            if (change.Recreates && deletes.Has(change.Key))
            {
                Changed(change);
            }
            else
            {
                changes.Add(change);
            }
        }

        // Read a large item and compare its revision, because a request may be too small to hold its value twice.
        long? checkedRevision = null;
        if (changes is [{ IsMove: true, Size: > BatchBytesMax } large])
        {
            var item = await cluster.GetAsync(large.Key).ConfigureAwait(false);
            checkedRevision = large.IsMetBy(item) ? item?.ModRevision : 0;
        }

        var revisions = await CommitAsync(
            changes, change => change.IsMove ? change.ToMove(plan.Request.Prefix, checkedRevision) : change.ToStep())
            .ConfigureAwait(false);
        foreach (var change in changes.Where(revisions.ContainsKey))
        {
            if (revisions[change] > 0 || change.IsMetBy(await cluster.GetAsync(change.MovedKey).ConfigureAwait(false)))
            {
                // A key that already has the right value also counts as written. That happens after an interrupted
                // undo.
                _tally.Written++;
                _unchecked.AddRange(revisions[change] > 0 ? [(change, revisions[change])] : []);
            }
            else
            {
                Changed(change);
            }
        }
    }

    /// <summary>
    /// Commits the changes in one transaction. If that is refused, it commits each change separately.
    /// </summary>
    /// <returns>
    /// The revision at which each change was applied, or 0 if its condition failed. Changes that were skipped for their
    /// size or an expired lease are omitted.
    /// </returns>
    private async Task<Dictionary<UndoChange, long>> CommitAsync(List<UndoChange> changes, Func<UndoChange, Step> step)
    {
        var revisions = new Dictionary<UndoChange, long>(ReferenceEqualityComparer.Instance);
        try
        {
            if (changes.Count > 0)
            {
                var done = await cluster.CommitAsync(new Transaction().Then([.. changes.Select(step)]))
                    .ConfigureAwait(false);
                foreach (var (change, result) in changes.Zip(done.Steps))
                {
                    revisions[change] = result.Inner is { Succeeded: true } ? done.Revision : 0;
                }
            }
        }
        catch (KvorumRefusedException) when (changes.Count > 1)
        {
            foreach (var change in changes)
            {
                if ((await CommitAsync([change], step).ConfigureAwait(false)).TryGetValue(change, out var revision))
                {
                    revisions[change] = revision;
                }
            }
        }
        catch (KvorumRefusedException e) when (IsTooLarge(e))
        {
            _tally.TooLarge++;
            ReportSkipped(changes[0], "its value is larger than the nodes' --max-request-bytes");
        }
        catch (KvorumRefusedException e) when (HasLeaseEnded(e))
        {
            _tally.LeaseEnded++;
            ReportSkipped(changes[0], "its lease has ended");
        }

        return revisions;
    }

    /// <summary>
    /// Preserves deletes that other clients made after the undo's preview. If another client created and deleted a key
    /// between the preview and the undo's recreation of that key, this method deletes the key again.
    /// </summary>
    private async Task KeepLaterDeletesAsync(LaterDeletes deletes)
    {
        await deletes.CatchUpAsync(_unchecked.LastOrDefault().Revision, CancellationToken.None).ConfigureAwait(false);
        foreach (var (change, revision) in _unchecked
            .Where(one => one.Change.Recreates && deletes.Has(one.Change.Key, before: one.Revision)))
        {
            await cluster.CommitAsync(new Transaction().Then(new UndoChange(change.Key, null, 0, revision).ToStep()))
                .ConfigureAwait(false);
            _tally.Written--;
            Changed(change);
        }

        _unchecked.Clear();
    }

    private static bool HasLeaseEnded(KvorumRefusedException refusal) => refusal.Reason == "NotFound";

    private static bool IsTooLarge(KvorumRefusedException refusal) => refusal.Causes.HasFlag(FailureCauses.TooLarge);

    private void Changed(UndoChange change)
    {
        _tally.Changed++;
        ReportSkipped(
            change, change.IsMove ? "it was taken or written after the preview" : "it was written after the preview");
    }

    private void ReportSkipped(UndoChange change, string reason)
    {
        _skippedCount++;
        if (_skippedCount <= WarningsMax)
        {
            warnings.WriteLine($"Skipped {ByteText.Short(change.Key)}: {reason}.");
        }
    }
}
