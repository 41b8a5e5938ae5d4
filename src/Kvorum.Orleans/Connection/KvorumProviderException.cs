namespace Kvorum.Orleans;

/// <summary>
/// A provider's operation failed. It replaces the exceptions of <c>Kvorum.Client</c>, which Orleans cannot send to a
/// grain's caller. An ETag conflict throws <see cref="global::Orleans.Storage.InconsistentStateException"/> instead.
/// </summary>
[GenerateSerializer]
[Alias("Kvorum.Orleans.KvorumProviderException")]
public sealed class KvorumProviderException : OrleansException
{
    /// <summary>Creates an exception with the value of <see cref="IsSafeToRetry"/>.</summary>
    public KvorumProviderException(string message, bool isSafeToRetry)
        : base(message) => IsSafeToRetry = isSafeToRetry;

    /// <summary>
    /// True if nothing was changed. False if a write may have been applied: read the state before writing again.
    /// </summary>
    [Id(0)]
    public bool IsSafeToRetry { get; }
}
