namespace Kvorum.Kv;

/// <summary>An engine that can send its files to another replica's, in place of the rows of a snapshot.</summary>
/// <remarks>
/// One thread sends and receives, and it need not be the writer's. These failures of either are harmless, and leave
/// the engine as it was: an <see cref="System.IO.IOException"/> other than a failed sync, denied access, lack of
/// memory, and an <see cref="EngineCorruptException"/>. Any other must stop the node.
/// </remarks>
public interface IFileEngine : IEngine
{
    /// <summary>Engines with the same format can take each other's files; 0 if this one cannot. Any thread.</summary>
    ulong FileFormat { get; }

    /// <summary>Writes the files of a state that is durable, and no older than the last publish.</summary>
    /// <param name="begin">Gets an engine with that state, valid during the call.</param>
    void SendFiles(Func<IEngine, ByteSink> begin);

    /// <summary>As <see cref="IEngine.DemandRoom"/>, with room for so many more bytes.</summary>
    void DemandRoomFor(long bytes);

    /// <summary>Stores what <see cref="SendFiles"/> wrote beside the current state, and verifies every row.</summary>
    /// <param name="accept">Gets an engine with the received state, valid during the call. It throws to refuse.</param>
    void ReceiveFiles(ByteSource source, Action<IEngine> accept);

    /// <summary>
    /// Durably replaces the state with the received one. A crash leaves one of the two; an exception must stop the
    /// node. A writer's call, with nothing staged.
    /// </summary>
    /// <param name="switched">Runs on the new state before any view of it is opened.</param>
    /// <returns>False if a view of the current state stays open. The received files are then dropped.</returns>
    bool TrySwitchToFiles(Action switched);
}
