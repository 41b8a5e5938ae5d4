using System.Runtime.CompilerServices;
using Kvorum.Client;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Keys;

/// <param name="Version">What the revision wrote; null if it deleted the key.</param>
internal readonly record struct HistoryRow(long Revision, KeyValue? Version);

/// <summary>
/// Walks back through a key's versions and deletions. Each row costs one read, and all deletions one watch.
/// </summary>
/// <param name="limit">The most rows.</param>
internal sealed class KeyHistory(KvorumClient cluster, Bytes key, int limit)
{
    private KeyDeletions? _deletions;

    /// <summary>Why the rows ended, as a word for JSON and as a sentence. Read it after the last row.</summary>
    public (string Word, string Text) End { get; private set; }

    /// <summary>Passes on one row at a time, newest first, so that large values need little memory.</summary>
    /// <param name="at">The revision to start at; null for the latest.</param>
    /// <exception cref="CommandFailedException">There is no row.</exception>
    public async IAsyncEnumerable<HistoryRow> ReadAsync(long? at, [EnumeratorCancellation] CancellationToken cancel)
    {
        var page = await cluster.ListAsync(KeyRange.Of(key), new ListOptions { AtRevision = at }, cancel)
            .ConfigureAwait(false);
        var replaced = cluster.ClusterReplaced;
        var next = page.Items is [var newest]
            ? new HistoryRow(newest.ModRevision, newest)
            : await LastDeletionAsync(page.Revision, isCreation: false, cancel).ConfigureAwait(false)
                ?? throw NoRows();
        for (var count = 0; count < limit; count++)
        {
            yield return next;
            var previous = await PreviousAsync(next, cancel).ConfigureAwait(false);
            if (replaced.IsCancellationRequested)
            {
                throw new KvorumCompactedException(compactedRevision: null) { IsClusterReplaced = true };
            }

            if (previous is null)
            {
                yield break;
            }

            next = previous.Value;
        }

        End = ("limit", $"The limit of {limit} ends the list; '--at {next.Revision}' continues it.");
    }

    /// <returns>Null at the end, which it then describes in <see cref="End"/>.</returns>
    private async Task<HistoryRow?> PreviousAsync(HistoryRow row, CancellationToken cancel)
    {
        if (row.Version is { Version: 1 })
        {
            return await LastDeletionAsync(row.Revision, isCreation: true, cancel).ConfigureAwait(false);
        }

        try
        {
            // One transaction can create a key and change it again, in which case it was missing before.
            var before = new ReadOptions { AtRevision = row.Revision - 1 };
            return await cluster.GetAsync(key, before, cancel).ConfigureAwait(false) is { } version
                ? new HistoryRow(version.ModRevision, version)
                : await LastDeletionAsync(row.Revision - 1, isCreation: false, cancel).ConfigureAwait(false);
        }
        catch (KvorumCompactedException e) when (!e.IsClusterReplaced)
        {
            End = ("compacted", $"The versions before revision {row.Revision} are compacted.");
            return null;
        }
    }

    /// <summary>Returns the newest deletion up to a revision. If there is none, it sets <see cref="End"/>.</summary>
    /// <param name="isCreation">Whether that revision created the key; otherwise the key was missing then.</param>
    private async Task<HistoryRow?> LastDeletionAsync(long until, bool isCreation, CancellationToken cancel)
    {
        if (_deletions is null)
        {
            _deletions = new KeyDeletions(cluster, key, until, countMax: limit + 1);
            if (await _deletions.SearchAsync(isCreation, cancel).ConfigureAwait(false) is { } problem)
            {
                End = ("incomplete", $"The search for deletions up to revision {until} failed. {problem}");
                return null;
            }
        }

        if (_deletions.Revisions.LastOrDefault(revision => revision <= until) is > 0 and var deleted)
        {
            return new HistoryRow(deleted, null);
        }

        End = ("created", $"The key was created at revision {(isCreation ? until : until + 1)}. {Reach()}".TrimEnd());
        return null;
    }

    private string? Reach() =>
        _deletions?.CompactedRevision is { } oldest ? $"The history before revision {oldest} is compacted." : null;

    private CommandFailedException NoRows() =>
        End.Word is "incomplete" ? new(ExitCode.Failed, $"The key does not exist. {End.Text}")
        : _deletions is { IsOnOldEtcd: true } ? KeyCalls.NotFound(
            "On etcd before 3.5.16, give --at a revision from just before its deletion.")
        : KeyCalls.NotFound(Reach());
}
