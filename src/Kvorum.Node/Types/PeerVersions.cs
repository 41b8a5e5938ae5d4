namespace Kvorum.Node;

/// <summary>
/// The cluster versions that a peer announces. Both are 0 if the peer's build does not announce versions.
/// </summary>
/// <param name="Supported">The highest version that its build supports.</param>
/// <param name="Required">The version that a build must support to open the peer's data directory.</param>
internal readonly record struct PeerVersions(int Supported, int Required)
{
    /// <summary>
    /// The <see cref="Kv.IFileEngine.FileFormat"/> of the peer's engine; 0 if it accepts snapshots only as rows, not as
    /// engine files.
    /// </summary>
    internal ulong FileFormat { get; init; }
}
