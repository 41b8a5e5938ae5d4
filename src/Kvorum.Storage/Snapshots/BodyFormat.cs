namespace Kvorum.Storage;

/// <summary>The format of a snapshot file's body. The values are stored on disk.</summary>
internal enum BodyFormat : uint
{
    Plain = 1,
    Compressed = 2,

    /// <summary>An engine's files. Such a snapshot is only sent, and never stored under a snapshot's name.</summary>
    Files = 3,
}
