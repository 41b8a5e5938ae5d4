namespace Kvorum.Client;

/// <summary>A configuration provider that reads one key as a JSON document, and keeps its last valid version.</summary>
internal sealed class ClusterDocument(KvorumClientOptions options, string key, bool isOptional)
    : ClusterConfiguration(options, key, isOptional)
{
    private readonly Lock _taking = new();

    /// <summary>The revision that was examined last, and the token that fires if a restore invalidates it.</summary>
    private (long Revision, CancellationToken Replaced) _examined;

    /// <summary>
    /// The version that was examined last, so that reading it again logs nothing; null if it was missing.
    /// </summary>
    private (long Revision, Bytes Value)? _version;

    protected override async Task<bool> ReadAsync(bool isRequired)
    {
        var page = await Client.ListAsync(KeyRange.Of(Source), cancellationToken: Stop).ConfigureAwait(false);
        var found = page.Items is [var only] ? only : null;
        if (isRequired && ProblemOf(found) is { } problem)
        {
            throw new InvalidOperationException(
                $"Settings '{Source}' at {Endpoints}: expected a JSON object, but {problem}. Write one to the key, or "
                + "pass optional: true to start without it.");
        }

        return Apply(found, page.Revision);
    }

    protected override Task FollowAsync() => RetryAsync(WatchAsync);

    protected override void LogUnavailable(string problem) => Logger.DocumentAway(Source, problem);

    protected override void LogCallbackFailure(Exception failure) => Logger.DocumentRefused(failure, Source);

    protected override void LogEnd(Exception failure) => Logger.DocumentLost(failure, Source);

    private static string? ProblemOf(KeyValue? found) =>
        found is null ? "the key does not exist"
        : JsonSettings.Parse(found.Value, out var problem) is null ? problem
        : null;

    /// <summary>
    /// Reads the key and follows it. A compaction or restore throws, and the retry then reads it again.
    /// </summary>
    private async Task<bool> WatchAsync()
    {
        var page = await Client.ListAsync(KeyRange.Of(Source), cancellationToken: Stop).ConfigureAwait(false);
        var watch = Client.Watch(
            KeyRange.Of(Source), new WatchOptions { FromRevision = page.Revision + 1, SurvivesCompaction = true });
        ApplyAndNotify(page.Items is [var only] ? only : null, page.Revision);
        await foreach (var batch in watch.WithCancellation(Stop).ConfigureAwait(false))
        {
            foreach (var change in batch.Changes)
            {
                ApplyAndNotify(change.IsDelete ? null : change.Current, change.Revision);
            }
        }

        return true;
    }

    private void ApplyAndNotify(KeyValue? found, long revision)
    {
        if (Apply(found, revision))
        {
            AnnounceLater();
        }
    }

    /// <param name="found">The key at the revision; null if it did not exist.</param>
    /// <returns>Whether any setting has changed.</returns>
    private bool Apply(KeyValue? found, long revision)
    {
        lock (_taking)
        {
            if (revision < _examined.Revision && !_examined.Replaced.IsCancellationRequested)
            {
                return false; // A call of Reload and the watch have overtaken each other.
            }

            var before = _version;
            _examined = (revision, Client.ClusterReplaced);
            _version = found is null ? null : (found.ModRevision, found.Value);
            if (_version == before)
            {
                return false;
            }

            var problem = "the key was deleted";
            if (found is not null && JsonSettings.Parse(found.Value, out problem) is { } data)
            {
                return Replace(data);
            }

            Logger.DocumentIgnored(Source, found?.ModRevision ?? revision, problem);
            return false;
        }
    }
}
