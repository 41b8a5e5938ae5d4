using System.Text.Unicode;

namespace Kvorum.Client;

/// <summary>
/// The errors of a queue's dead letters, under <c>NAME/errors/</c> (docs/layouts.md). They are written and deleted in
/// requests of their own, so that moving a letter needs neither free space nor a permission for them. Thread-safe.
/// </summary>
internal sealed class LetterErrors(KvorumClient client, QueueKeys keys, bool storesMessages = false)
{
    public const int BytesMax = 1024;

    public const string Abandoned = "The handler gave up the item without throwing an exception.";

    public const string Unreported =
        "The last attempt left no error: its consumer crashed, lost the item, could not move it, or allowed more "
        + "attempts.";

    private static readonly ListOptions SweepPage = new() { IsKeysOnly = true, SkipsCount = true, Limit = 64 };

    public string Describe(Exception failure) =>
        storesMessages ? $"{failure.GetType()}: {failure.Message}" : $"{failure.GetType()}";

    /// <summary>Stores the error if a failed item has become a dead letter, and that letter still exists.</summary>
    /// <param name="movedTo">The failed item's new key; null if it was not moved.</param>
    public async Task RecordAsync(Bytes? movedTo, string error)
    {
        if (movedTo is not { } letter || !letter.Span.StartsWith(keys.Dead.Span))
        {
            return;
        }

        var text = new byte[BytesMax];
        Utf8.FromUtf16(error, text, out _, out var length); // Writes as many whole characters as fit.
        try
        {
            var put = new Transaction().If(Condition.Exists(letter)).Then(Step.Put(ErrorOf(letter), text[..length]));
            await client.CommitAsync(put).ConfigureAwait(false);
        }
        catch (Exception e) when (e is KvorumClientException or ObjectDisposedException)
        {
            client.Logger.ErrorNotStored(letter.ToString(), e.Message);
        }
    }

    /// <param name="letters">Neighbouring dead letters, in key order.</param>
    /// <returns>The errors by the key of their letter; none if the user may not read them.</returns>
    public async Task<Dictionary<Bytes, string>> ReadAsync(
        IReadOnlyList<KeyValue> letters, CancellationToken cancellationToken)
    {
        Dictionary<Bytes, string> errors = [];
        if (letters.Count == 0)
        {
            return errors;
        }

        var wanted = letters.Select(letter => letter.Key).ToHashSet();
        var range = KeyRange.Between(ErrorOf(letters[0].Key), QueueKeys.After(ErrorOf(letters[^1].Key)));
        try
        {
            await foreach (var error in client.ScanAsync(range, options: null, cancellationToken).ConfigureAwait(false))
            {
                if (wanted.TryGetValue(LetterOf(error.Key), out var letter))
                {
                    errors[letter] = new Bytes(error.Value.Memory[..Math.Min(error.Value.Length, BytesMax)]).ToString();
                }
            }
        }
        catch (KvorumRefusedException e)
        {
            client.Logger.QueueDoesWithout("the errors of its dead letters", e.Message);
        }

        return errors;
    }

    /// <summary>Returns whether the queue has an error that the user may read.</summary>
    public async Task<bool> AnyAsync(CancellationToken cancellationToken)
    {
        try
        {
            var first = await client.ListAsync(
                KeyRange.Prefix(keys.Errors), SweepPage with { Limit = 1 }, cancellationToken)
                .ConfigureAwait(false);
            return first.Items.Count > 0;
        }
        catch (KvorumRefusedException)
        {
            return false;
        }
    }

    /// <summary>Deletes a requeued letter's error. If that fails, <see cref="SweepAsync"/> does it later.</summary>
    public Task RemoveAsync(Bytes letter, CancellationToken cancellationToken) =>
        CleanUpAsync(() => client.DeleteAsync(ErrorOf(letter), options: null, cancellationToken));

    /// <summary>Deletes the errors whose letters were deleted, or requeued by an older client.</summary>
    public Task SweepAsync(CancellationToken stop) => CleanUpAsync(async () =>
    {
        BackgroundCalls.Begin();
        KeyRange? rest = KeyRange.Prefix(QueueKeys.Join(keys.Errors, QueueId.First(ItemState.Dead)));
        while (rest is { } range)
        {
            rest = await client.ThroughOutagesAsync(() => SweepPageAsync(range, stop), stop).ConfigureAwait(false);
        }
    });

    private Bytes ErrorOf(Bytes letter) => QueueKeys.Join(keys.Errors, letter.Memory[keys.Dead.Length..]);

    private Bytes LetterOf(Bytes error) => QueueKeys.Join(keys.Dead, error.Memory[keys.Errors.Length..]);

    /// <returns>The rest of the range; null at its end.</returns>
    private async Task<KeyRange?> SweepPageAsync(KeyRange range, CancellationToken stop)
    {
        var page = await client.ListAsync(range, SweepPage, stop).ConfigureAwait(false);
        if (page.Items.Count == 0)
        {
            return null;
        }

        // A letter is written before its error, and its id is never reused, so the deletes need no condition.
        var reads = new Transaction()
            .Then([.. page.Items.Select(error => Step.List(KeyRange.Of(LetterOf(error.Key)), SweepPage))]);
        var letters = await client.CommitAsync(reads, options: null, stop).ConfigureAwait(false);
        Step[] deletes =
        [
            .. page.Items.Where((error, i) => letters.Steps[i].Item is null && keys.IsLetter(LetterOf(error.Key)))
                .Select(error => Step.Delete(error.Key)),
        ];
        if (deletes.Length > 0)
        {
            await client.CommitAsync(new Transaction().Then(deletes), options: null, stop).ConfigureAwait(false);
        }

        return page.HasMore ? range with { From = QueueKeys.After(page.Items[^1].Key) } : null;
    }

    private async Task CleanUpAsync(Func<Task> delete)
    {
        try
        {
            await delete().ConfigureAwait(false);
        }
        catch (Exception e) when (e is KvorumClientException or OperationCanceledException or ObjectDisposedException)
        {
            client.Logger.QueueDoesWithout("deleting the errors of former dead letters", e.Message);
        }
    }
}
