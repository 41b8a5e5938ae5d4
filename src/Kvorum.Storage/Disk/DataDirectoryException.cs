namespace Kvorum.Storage;

/// <summary>Thrown when a data directory cannot be used. The message says why, and what to do.</summary>
public sealed class DataDirectoryException(string message, Exception? inner = null) : IOException(message, inner)
{
    /// <summary>
    /// Whether the directory is intact, but was written by a later release that this build cannot read.
    /// </summary>
    public bool NeedsNewerBuild { get; internal init; }
}
