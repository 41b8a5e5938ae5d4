using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>Rebuilds a past state outside of a node, from a captured state and the log entries after it.</summary>
/// <param name="engine">An empty engine, which the caller disposes.</param>
internal sealed class LogReplay(IEngine engine)
{
    private const int EntriesPerBatch = 256;

    /// <summary>
    /// Makes large entries fill a batch sooner: towards <c>EntriesPerBatch</c>, an entry counts once, plus once for
    /// every this many bytes of its size.
    /// </summary>
    private const int BytesPerExtraEntry = 4096;

    private readonly KvMachine _machine = new(engine, new KvOptions()) { ResultBytesMax = KvMachine.ResultBytesMin };
    private ulong _term;
    private int _unpublished;

    /// <summary>The last entry applied.</summary>
    public ulong Index => _machine.Applied.Value;

    public long Revision => _machine.Revision;

    public ulong StateHash => _machine.StateHash;

    /// <summary>Whether an entry is a put, an append, a delete or a transaction.</summary>
    public static bool WritesOnlyKeys(ReadOnlyMemory<byte> encoded) =>
        EntryCodec.TryDecode(encoded, out var entry, out _) && entry.Kind is EntryKind.Command
        && CommandCodec.TryDecode(entry.Payload, out var command) && command is Put or Append or DeleteRange or Txn;

    /// <summary>Replaces the state with one that <see cref="KvCapture.WriteTo"/> serialized.</summary>
    /// <exception cref="InvalidDataException">The bytes are not such a state.</exception>
    public void Load(ByteSource source, ulong term)
    {
        try
        {
            engine.Discard();
            _term = term;
            _machine.Restore(source, new Term(term));
        }
        catch (EngineCorruptException e)
        {
            throw new InvalidDataException(e.Message, e);
        }
    }

    /// <summary>
    /// Applies one entry as returned by <see cref="KvorumNode.ReadLog"/>, unless it is already applied.
    /// </summary>
    /// <exception cref="InvalidDataException">
    /// The entry is malformed, out of order, or from a newer release.
    /// </exception>
    public void Apply(ReadOnlyMemory<byte> encoded)
    {
        if (!EntryCodec.TryDecode(encoded, out var entry, out var length) || length != encoded.Length
            || entry.Index > _machine.Applied.Next)
        {
            throw new InvalidDataException($"expected log entry {Index + 1}, found another or a malformed one");
        }

        if (entry.Index <= _machine.Applied)
        {
            return;
        }

        try
        {
            _machine.Apply(entry);
        }
        catch (InvariantException e)
        {
            throw new InvalidDataException($"log entry {entry.Index} is malformed or from a newer release", e);
        }

        _term = entry.Term.Value;
        _unpublished += 1 + (encoded.Length / BytesPerExtraEntry);
        if (_unpublished >= EntriesPerBatch)
        {
            Publish();
        }
    }

    /// <summary>Captures the current state. Dispose the capture before applying or loading anything else.</summary>
    public NodeCapture Capture()
    {
        Publish();
        return new NodeCapture(_term, _machine.Capture());
    }

    /// <summary>Opens a view of the current rows. Dispose it before applying or loading anything else.</summary>
    public IEngineView OpenView()
    {
        Publish();
        return engine.OpenView();
    }

    private void Publish()
    {
        _unpublished = 0;
        _machine.Publish();
        while (engine.DoMaintenance())
        {
            // Drop compacted rows now, so that memory use depends on the state's size and not on the log's length.
        }
    }
}
