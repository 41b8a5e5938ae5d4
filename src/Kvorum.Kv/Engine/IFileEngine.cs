namespace Kvorum.Kv;

/// <summary>An engine that can send its database files to another replica as a snapshot, instead of its rows.</summary>
/// <remarks>
/// A single thread, which need not be the writer, sends and receives. These failures are harmless and leave the engine
/// unchanged: an <see cref="System.IO.IOException"/> other than a failed sync, denied access, lack of memory, and an
/// <see cref="EngineCorruptException"/>. Any other failure must stop the node.
/// </remarks>
public interface IFileEngine : IEngine
{
    /// <summary>
    /// The id of the engine's file format. Engines with equal ids can exchange files; 0 means that this engine cannot.
    /// Thread-safe.
    /// </summary>
    ulong FileFormat { get; }

    /// <summary>Writes the files of a state that is durable, and no older than the last publish.</summary>
    /// <param name="begin">
    /// A callback that receives an engine with that state, valid only during the call, and returns the sink to which
    /// the files are written.
    /// </param>
    void SendFiles(Func<IEngine, ByteSink> begin);

    /// <summary>
    /// Like <see cref="IEngine.DemandRoom"/>, but requires the given number of additional free bytes.
    /// </summary>
    void DemandRoomFor(long bytes);

    /// <summary>
    /// Stores the output of <see cref="SendFiles"/> alongside the current state, and verifies every row.
    /// </summary>
    /// <param name="accept">
    /// A callback that inspects an engine with the received state, valid only during the call. It throws to reject the
    /// files.
    /// </param>
    void ReceiveFiles(ByteSource source, Action<IEngine> accept);

    /// <summary>
    /// Durably replaces the state with the received one. A crash leaves either the old or the new state; an exception
    /// must stop the node. Only the writer may call it, and only with nothing staged.
    /// </summary>
    /// <param name="switched">Runs on the new state before any view of it is opened.</param>
    /// <returns>False if a view of the current state stays open. The received files are then dropped.</returns>
    bool TrySwitchToFiles(Action switched);
}
