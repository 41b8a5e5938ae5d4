namespace Kvorum.Client;

/// <summary>The current state of a lease.</summary>
/// <param name="Ttl">The granted time to live.</param>
/// <param name="Left">The time until it expires, unless it is renewed.</param>
/// <param name="Keys">The attached keys.</param>
public sealed record LeaseState(long Id, TimeSpan Ttl, TimeSpan Left, IReadOnlyList<Bytes> Keys);
