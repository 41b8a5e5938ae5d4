namespace Kvorum.Server;

/// <summary>A value with the revision that last wrote it, for use in compare-and-swap.</summary>
/// <param name="Revision">Always positive.</param>
public sealed record Versioned<T>(T Value, long Revision);
