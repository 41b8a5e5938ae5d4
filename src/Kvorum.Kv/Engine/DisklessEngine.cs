namespace Kvorum.Kv;

/// <summary>The members of <see cref="IEngine"/> that concern files, for an engine that has none.</summary>
internal abstract class DisklessEngine
{
#pragma warning disable CA1822 // Subclasses implement IEngine with these members.
    public bool KeepsRecords => false;

    public long MeasureSpareDisk() => long.MaxValue;

    public void RequestShrink()
    {
    }

    public void UseClusterVersion(int version)
    {
    }

    public void TellOfDamage(Action<EngineCorruptException> tell)
    {
    }

    public void DemandRoom()
    {
    }

    public void DemandRoomToFlush()
    {
    }

    public void PutRecord(RecordTable table, ReadOnlySpan<byte> id, ReadOnlySpan<byte> content)
    {
    }

    public void DeleteRecord(RecordTable table, ReadOnlySpan<byte> id)
    {
    }

    public void ScanRecords(RecordTable table, RecordRead read)
    {
    }
#pragma warning restore CA1822
}
