namespace Kvorum.Kv;

/// <summary>An engine that can send its database files to another replica as a snapshot, instead of its rows.</summary>
/// <remarks>
/// A single thread, which need not be the writer, sends and receives. These failures are harmless and leave the engine
/// unchanged: an <see cref="System.IO.IOException"/> other than a failed sync, denied access, lack of memory, and an
/// <see cref="EngineCorruptException"/>. Any other failure must stop the node.
/// </remarks>
internal interface IFileEngine : IEngine
{
    /// <summary>
    /// The id of the engine's file format. Engines with equal ids can exchange files; 0 means that this engine cannot.
    /// Thread-safe.
    /// </summary>
    ulong FileFormat { get; }

    /// <summary>Whether the database is open. A view can keep it open after the engine is disposed.</summary>
    bool HasOpenFiles { get; }

    /// <summary>
    /// Writes out the database files of a durable state of the engine. That state includes at least all writes that
    /// have been published to readers.
    /// </summary>
    /// <param name="begin">
    /// A callback that returns the sink to which the files are written. Its argument is an engine for reading the state
    /// that is being sent, and is valid only during the callback.
    /// </param>
    void SendFiles(Func<IEngine, ByteSink> begin);

    /// <summary>
    /// Checks for free disk space like <see cref="IEngine.DemandRoom"/>, but requires the given number of free bytes in
    /// addition.
    /// </summary>
    void DemandRoomFor(long bytes);

    /// <summary>
    /// Stores the output of <see cref="SendFiles"/> alongside the current state, and verifies every row.
    /// </summary>
    /// <param name="accept">
    /// A callback that checks the received state, and throws to reject the files. Its argument is an engine for reading
    /// that state, and is valid only during the callback.
    /// </param>
    void ReceiveFiles(ByteSource source, Action<IEngine> accept);

    /// <summary>
    /// Durably replaces the engine's state with the files from <c>ReceiveFiles</c>. A crash leaves either the old or
    /// the new state. If this method throws, the node must stop. Only the engine's writer may call it, and only while
    /// it has no unpublished writes.
    /// </summary>
    /// <param name="switched">
    /// A callback that runs after the switch, before any read view of the new state is opened.
    /// </param>
    /// <returns>
    /// False if the switch was not possible because a read view of the current state remains open. The received files
    /// are then discarded.
    /// </returns>
    bool TrySwitchToFiles(Action switched);
}
