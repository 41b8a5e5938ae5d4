using System.Text;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Hosting.Embedding;

/// <summary>The byte-level operations shared by <see cref="TextKeys"/> and <see cref="JsonKeys"/>.</summary>
internal static class KeyCalls
{
    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Strict UTF-8, which throws on invalid text instead of substituting characters.</summary>
    public static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    public static async Task<KeyValue?> FindAsync(
        IKvorum kvorum, string key, Consistency consistency, CancellationToken cancel)
    {
        var query = new RangeQuery(BytesOf(key), default);
        var found = await kvorum.ReadAsync(query, consistency, TimeoutOf(kvorum), cancel).ConfigureAwait(false);
        return found.Rows.Count > 0 ? found.Rows[0] : null;
    }

    public static async Task<long> PutAsync(IKvorum kvorum, string key, byte[] value, CancellationToken cancel) =>
        (await ProposeAsync(kvorum, new Put(BytesOf(key), value), cancel).ConfigureAwait(false)).Revision;

    public static async Task<bool> DeleteAsync(IKvorum kvorum, string key, CancellationToken cancel) =>
        (await ProposeAsync(kvorum, new DeleteRange(BytesOf(key), default), cancel).ConfigureAwait(false)).Count > 0;

    /// <summary>Atomically runs an operation if the key was last written at the expected revision.</summary>
    /// <param name="expectedRevision">0 if the key must not exist.</param>
    public static async Task<bool> TryAsync(
        IKvorum kvorum, string key, long expectedRevision, TxnOperation operation, CancellationToken cancel)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(expectedRevision);
        var isUnchanged = new Compare(BytesOf(key), CompareTarget.ModRevision, CompareOperator.Equal)
        {
            Number = expectedRevision,
        };
        var done = await ProposeAsync(kvorum, new Txn([isUnchanged], [operation], []), cancel).ConfigureAwait(false);
        return done.Detail is TxnResult { Succeeded: true };
    }

    public static byte[] BytesOf(string key)
    {
        ArgumentException.ThrowIfNullOrEmpty(key);
        return Utf8.GetBytes(key);
    }

    /// <summary>
    /// Returns how long a call waits for a leader or a quorum. Callers that want a shorter wait must use a cancellation
    /// token.
    /// </summary>
    public static TimeSpan TimeoutOf(IKvorum kvorum) => (kvorum as GatedKvorum)?.RequestTimeout ?? DefaultTimeout;

    private static async Task<CommandResult> ProposeAsync(IKvorum kvorum, Command command, CancellationToken cancel)
    {
        var result = await kvorum.ProposeAsync(command, TimeoutOf(kvorum), cancel).ConfigureAwait(false);
        return result.Status is CommandStatus.Ok ? result
            : result.Detail is QuotaExcess excess ? throw new QuotaExceededException(excess)
            : throw new CommandRefusedException(result.Status);
    }
}
