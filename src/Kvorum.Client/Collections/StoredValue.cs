namespace Kvorum.Client;

/// <summary>A value with its metadata in the cluster.</summary>
/// <param name="Revision">The revision that last wrote the value.</param>
/// <param name="LeaseId">The lease that the key is attached to; 0 for none.</param>
public sealed record StoredValue<TValue>(TValue Value, long Revision, long LeaseId)
    where TValue : notnull;
