using System.Text;
using Kvorum.Kv;
using Kvorum.Protocol.Resp;
using Kvorum.Server.Documents;
using Kvorum.Server.Input;

namespace Kvorum.Server.Mirror;

/// <summary>
/// Sweeps (iterates) over all keys, either to write them to Redis or to find changes that other Redis clients have
/// made. A sweep handles one page of keys at a time, between batches of watch events. Each page is read from the store
/// at the revision that the mirror has reached.
/// </summary>
internal sealed partial class MirrorSession
{
    private Sweep _sweep = Sweep.None;

    /// <summary>The store key at which the next page starts.</summary>
    private byte[] _from = [0];

    /// <summary>The cursor of the next SCAN.</summary>
    private string _cursor = "0";

    private long _sweptSince;
    private long _progressAt;
    private long _comparedAt;
    private long _comparisonNumber;
    private long _compared;
    private long _repaired;
    private long _removed;

    private enum Sweep
    {
        None = 0,

        /// <summary>Writes every key in the store to Redis.</summary>
        Fill = 1,

        /// <summary>
        /// Rewrites the keys that have leases. Their copies in Redis may have expired while the mirror was not
        /// extending their TTLs.
        /// </summary>
        Leases = 2,

        /// <summary>Deletes Redis keys that the store does not have.</summary>
        Foreign = 3,

        /// <summary>Compares every key in the store with its copy in Redis.</summary>
        Compare = 4,
    }

    /// <summary>Handles the next page of the current sweep, or starts a comparison if one is due.</summary>
    /// <returns>Whether there is more to do at once.</returns>
    private async Task<bool> SweepAsync(CancellationToken cancel)
    {
        switch (_sweep)
        {
            case Sweep.None when _publisher.RequestedComparisons > _comparisonNumber
                || _time.GetElapsedTime(_comparedAt) >= _compareInterval:
                BeginComparing();
                return true;
            case Sweep.None:
                return false;
            case Sweep.Foreign:
                (_cursor, var removed) = await RemoveForeignAsync(_cursor, _revision, cancel).ConfigureAwait(false);
                if (removed is null)
                {
                    return false;
                }

                _removed += removed.Value;
                if (_cursor is "0")
                {
                    _sweep = Sweep.Compare;
                    _from = [0];
                }

                return true;
            default:
                return await SweepStoreAsync(cancel).ConfigureAwait(false);
        }
    }

    private void BeginComparing()
    {
        _comparisonNumber = _publisher.RequestedComparisons;
        _compared = 0;
        _repaired = 0;
        _removed = 0;
        _sweep = Sweep.Foreign;
        _cursor = "0";
    }

    private async Task<bool> SweepStoreAsync(CancellationToken cancel)
    {
        StorePage page;
        using (var view = _kvorum.OpenView())
        {
            if (view.Revision < _revision || view.CompactedRevision > _revision)
            {
                // The mirror's revision cannot be read: the node has not reached it yet, or has compacted it. The node
                // or the mirror must catch up first.
                return false;
            }

            page = StorePage.Read(view, _revision, _from, onlyLeased: _sweep is Sweep.Leases);
        }

        if (_sweep is Sweep.Compare)
        {
            await CompareAsync(page.Rows, cancel).ConfigureAwait(false);
        }
        else if (page.Rows.Count > 0)
        {
            Begin();
            foreach (var row in page.Rows)
            {
                Write(row, isDelete: false);
            }

            await CommitAsync(withMetadata: true, cancel).ConfigureAwait(false);
            ReportProgress(page.Rows.Count);
        }

        if (page.Next is not null)
        {
            _from = page.Next;
            return true;
        }

        _from = [0];
        await EndSweepAsync(cancel).ConfigureAwait(false);
        return true;
    }

    private async Task EndSweepAsync(CancellationToken cancel)
    {
        var ended = _sweep;
        _sweep = Sweep.None;
        switch (ended)
        {
            case Sweep.Fill:
                _leased.IsComplete = true;
                _isComplete = true;
                Begin();
                await CommitAsync(withMetadata: true, cancel).ConfigureAwait(false);
                _comparedAt = _time.GetTimestamp();
                _publisher.Update(status => status with { Resynchronisations = status.Resynchronisations + 1 });
                _logger.MirrorIsWhole(
                    _target.ToString(), Counted.Keys(_publisher.Current.KeysFilled), _revision,
                    _time.GetElapsedTime(_sweptSince).TotalSeconds);
                break;
            case Sweep.Compare:
                _comparedAt = _time.GetTimestamp();
                var found = new MirrorComparison(
                    _comparisonNumber, _compared, _repaired, _removed, _revision, _time.GetUtcNow());
                await LookForEvictionAsync(cancel).ConfigureAwait(false);
                _publisher.Update(status => status with { LastComparison = found });
                break;
            default:
                _leased.IsComplete = true;
                _isComplete = true;
                Begin();
                Add("DEL", _keys.UnleasedRevision);
                await CommitAsync(withMetadata: true, cancel).ConfigureAwait(false);
                BeginComparing(); // Redis may have been changed while this node was disconnected.
                break;
        }
    }

    private void ReportProgress(int keys)
    {
        if (_sweep is not Sweep.Fill)
        {
            return;
        }

        _publisher.Update(status => status with { KeysFilled = status.KeysFilled + keys });
        if (_time.GetElapsedTime(_progressAt) >= MirrorLimits.ProgressInterval)
        {
            _progressAt = _time.GetTimestamp();
            _logger.MirrorProgress(
                _target.ToString(), _publisher.Current.KeysFilled, Counted.Keys(_kvorum.Status.KeyCount));
        }
    }

    /// <summary>Compares rows with Redis, and rewrites those that differ.</summary>
    private async Task CompareAsync(IReadOnlyList<KeyValue> rows, CancellationToken cancel)
    {
        if (rows.Count == 0)
        {
            return;
        }

        // Other Redis clients may have written huge values. Read only one byte or list item more than expected, which
        // is enough to detect a difference.
        var lists = new List<string>?[rows.Count];
        _requests.Clear();
        for (var i = 0; i < rows.Count; i++)
        {
            var name = _keys.Of(rows[i].Key);
            if (_target.HasLists && StringList.TryParse(rows[i].Value, out lists[i]) && lists[i] is { } list)
            {
                Add("LRANGE", name, 0, list.Count);
            }
            else
            {
                Add("GETRANGE", name, 0, rows[i].Value.Length);
            }
        }

        int[] empty = [.. Enumerable.Range(0, rows.Count).Where(i => rows[i].Value.Length == 0)];
        foreach (var i in empty)
        {
            Add("EXISTS", _keys.Of(rows[i].Key)); // GETRANGE cannot distinguish a missing key from an empty value.
        }

        var responses = await AskForValuesAsync(cancel).ConfigureAwait(false);
        var missing = empty.Where((_, at) => responses[rows.Count + at].Integer == 0).ToHashSet();
        _compared += rows.Count;
        int[] wrong =
        [
            .. Enumerable.Range(0, rows.Count)
                .Where(i => missing.Contains(i) || !MirroredValue.Matches(rows[i], lists[i], responses[i])),
        ];
        if (wrong.Length == 0)
        {
            return;
        }

        Begin();
        foreach (var i in wrong)
        {
            Write(rows[i], isDelete: false);
        }

        await CommitAsync(withMetadata: true, cancel).ConfigureAwait(false);
        _repaired += wrong.Length;
        _publisher.Update(status => status with { Repaired = status.Repaired + wrong.Length });
        _logger.MirrorRepaired(
            _target.ToString(), Counted.Keys(wrong.Length),
            UserInputText.Excerpt(Encoding.UTF8.GetString(rows[wrong[0]].Key)),
            MirroredValue.Describe(responses[wrong[0]]));
    }

    private async Task<IReadOnlyList<RespValue>> AskForValuesAsync(CancellationToken cancel)
    {
        try
        {
            return await _connection.AskAsync(_requests, cancel).ConfigureAwait(false);
        }
        catch (RespException error)
        {
            // Even the limited read can fail if a single list item is too large. Request a full resynchronisation,
            // which overwrites the value without reading it.
            throw ResyncNeeded($"another client wrote a value that is too large to be compared ({error.Message})");
        }
    }

    /// <summary>
    /// Runs one Redis SCAN command, and deletes the returned Redis keys that do not exist in the store.
    /// </summary>
    /// <param name="revision">The store revision to compare with; 0 for the latest.</param>
    /// <returns>
    /// The next cursor and the number of deleted keys. The number is null if the revision cannot be read, in which case
    /// the node or the mirror must catch up first.
    /// </returns>
    private async Task<(string Cursor, int? Removed)> RemoveForeignAsync(
        string cursor, long revision, CancellationToken cancel)
    {
        (var next, var names) = await _connection.ScanAsync(_keys, cursor, cancel).ConfigureAwait(false);
        var foreign = new List<byte[]>();
        using (var view = _kvorum.OpenView())
        {
            var at = revision == 0 ? view.Revision : revision;
            if (view.Revision < at || view.CompactedRevision > at)
            {
                return (cursor, null);
            }

            foreign.AddRange(names.Where(name => !_keys.IsOwn(name) && !view.TryGet(_keys.KeyOf(name), at, out _)));
        }

        if (foreign.Count == 0)
        {
            return (next, 0);
        }

        Begin();
        Add("DEL", [.. foreign]);
        await CommitAsync(withMetadata: false, cancel).ConfigureAwait(false);
        if (_sweep is Sweep.Foreign)
        {
            _publisher.Update(status => status with { Removed = status.Removed + foreign.Count });
            _logger.MirrorRemoved(
                _target.ToString(), Counted.Keys(foreign.Count),
                UserInputText.Excerpt(Encoding.UTF8.GetString(foreign[0])));
        }

        return (next, foreign.Count);
    }
}
