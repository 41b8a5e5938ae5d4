namespace Kvorum.Storage;

/// <summary>The format of a snapshot file's body. The values are stored on disk.</summary>
internal enum BodyFormat : uint
{
    Plain = 1,
    Compressed = 2,

    /// <summary>
    /// The body holds the storage engine's own files. Such a snapshot exists only for transfer to a peer, and is never
    /// stored under a snapshot's file name.
    /// </summary>
    Files = 3,
}
