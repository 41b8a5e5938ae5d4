using Kvorum.Client;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace Kvorum.Orleans;

/// <summary>
/// Stores each grain state under the key <c>state/TYPE/KEY/NAME</c>, with the serializer's output as its value.
/// </summary>
/// <remarks>
/// Each write is one transaction that succeeds only if the ETag matches. If a write's outcome is unknown, or the write
/// is cancelled after being sent, the grain keeps its old ETag. The grain's next write then uses the same ETag, so at
/// most one of the two writes is applied. There is one exception: a grain's first write, followed by a clear with
/// <c>DeleteStateOnClear</c>. Deleting a missing key changes nothing, so the first write may still be applied
/// afterwards.
/// </remarks>
internal sealed class KvorumGrainStorage : IGrainStorage, ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    /// <summary>
    /// The encoding overhead of a write transaction, in bytes. It excludes the value and the key, which appears twice
    /// in the transaction.
    /// </summary>
    private const int EnvelopeBytes = 64;

    /// <summary>
    /// The value stored for a grain whose state has been cleared. An empty value cannot be used for this, because some
    /// serializers encode a default state as zero bytes.
    /// </summary>
    private static readonly Bytes Cleared = "\0cleared\0";

    private readonly KvorumStorageOptions _options;
    private readonly string _name;
    private readonly IActivatorProvider _activators;
    private readonly ProviderConnection _connection;
    private readonly WriteBatcher _writes;
    private readonly KeyPath _states;

    public KvorumGrainStorage(IServiceProvider services, KvorumStorageOptions options, string name)
    {
        _options = options;
        _name = name;
        _activators = services.GetRequiredService<IActivatorProvider>();
        _connection = new ProviderConnection(services, options, name);
        _writes = new WriteBatcher(_connection.Client);
        _states = _connection.Root.Append("state");
    }

    public void Participate(ISiloLifecycle observer) => observer.Subscribe(
        OptionFormattingUtilities.Name<KvorumGrainStorage>(_name), _options.InitStage,
        cancellationToken => _connection.StartAsync(_states, cancellationToken));

    public async Task ReadStateAsync<T>(
        string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        var item = await _connection.GetAsync(KeyOf(stateName, grainId), cancellationToken).ConfigureAwait(false);
        var value = item is null || item.Value == Cleared ? null : new BinaryData(item.Value.Memory);
        grainState.State = value is null ? Create<T>() : _options.GrainStorageSerializer.Deserialize<T>(value);
        grainState.RecordExists = value is not null;
        grainState.ETag = item is null ? null : ETags.Of(item.ModRevision);
    }

    public async Task WriteStateAsync<T>(
        string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        var key = KeyOf(stateName, grainId);
        var value = _options.GrainStorageSerializer.Serialize(grainState.State).ToMemory();
        grainState.ETag = await ChangeAsync(key, grainState.ETag, value, cancellationToken).ConfigureAwait(false);
        grainState.RecordExists = true;
    }

    public async Task ClearStateAsync<T>(
        string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        var value = _options.DeleteStateOnClear ? (Bytes?)null : Cleared;
        grainState.ETag = await ChangeAsync(KeyOf(stateName, grainId), grainState.ETag, value, cancellationToken)
            .ConfigureAwait(false);
        grainState.State = Create<T>();
        grainState.RecordExists = false;
    }

    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ClearStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public void Dispose() => _connection.Dispose();

    private Bytes KeyOf(string stateName, GrainId grain) => _states.Append(grain).Key(stateName);

    private T Create<T>() => _activators.GetActivator<T>().Create();

    /// <summary>Writes a value, or deletes the key for null, and returns the new ETag.</summary>
    private async Task<string?> ChangeAsync(Bytes key, string? eTag, Bytes? value, CancellationToken cancellationToken)
    {
        var valueBytes = value?.Length ?? 0;
        var requestBytes = valueBytes + (2 * key.Length) + EnvelopeBytes;
        if (requestBytes > _options.RequestBytesMax)
        {
            throw TooLarge(key, valueBytes, requestBytes, $"RequestBytesMax is {_options.RequestBytesMax}");
        }

        var change = new Transaction()
            .If(ETags.Matches(key, eTag))
            .Then(value is { } bytes ? Step.Put(key, bytes) : Step.Delete(key));
        try
        {
            var result = await _writes.CommitAsync(key, change, requestBytes, cancellationToken).ConfigureAwait(false);
            return !result.Succeeded ? throw Conflict(key, eTag) : value is null ? null : ETags.Of(result.Revision);
        }
        catch (KvorumRefusedException e) when (e.IsTooLarge)
        {
            var limit = $"the node accepts less than RequestBytesMax ({_options.RequestBytesMax})";
            throw TooLarge(key, valueBytes, requestBytes, $"{limit}. {e.Message.TrimEnd('.')}");
        }
        catch (KvorumClientException e)
        {
            throw ProviderConnection.Translate(e, key);
        }
    }

    private InconsistentStateException Conflict(Bytes key, string? eTag) => new(
        $"The state {ProviderConnection.Show(key)} of provider '{_name}' has another ETag; nothing was written.",
        storedEtag: "unknown", currentEtag: eTag);

    private static KvorumProviderException TooLarge(Bytes key, int valueBytes, int requestBytes, string limit) => new(
        $"The state {ProviderConnection.Show(key)} is too large: it has {valueBytes} bytes, {requestBytes} with its "
        + $"key, and {limit}. Nothing was changed. Split the state, or raise the nodes' --max-request-bytes and set "
        + "RequestBytesMax to the same value.",
        isSafeToRetry: true);
}
