namespace Kvorum.Node;

/// <summary>The cluster versions that a peer announces; zeros from a build that announces none.</summary>
/// <param name="Supported">The highest version that its build supports.</param>
/// <param name="Required">Its fence: a build must support this version to open its data directory.</param>
public readonly record struct PeerVersions(int Supported, int Required)
{
    /// <summary>The <see cref="Kv.IFileEngine.FileFormat"/> of its engine; 0 if it takes only rows.</summary>
    internal ulong FileFormat { get; init; }
}
