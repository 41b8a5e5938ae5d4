using Kvorum.Client;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Health;

namespace Kvorum.Commands.Backup;

/// <summary>The progress bar of a snapshot that is saved or read.</summary>
internal sealed class BackupProgress : IProgress<EtcdSnapshotProgress>, IProgress<SnapshotProgress>
{
    private long _done;
    private long _total = 1;

    public bool OmitsHistory { get; private set; }

    public ProgressLine Show(string what) => ProgressLine.Bar(
        what,
        () => (double)Volatile.Read(ref _done) / Volatile.Read(ref _total),
        () => Volatile.Read(ref _done) == 0
            ? "preparing"
            : $"{SizeText.Of(Volatile.Read(ref _done))} of {SizeText.Of(Volatile.Read(ref _total))}");

    /// <summary>
    /// Reports the progress of reading an etcd snapshot. <c>EtcdSnapshotProgress</c> counts every byte of the file
    /// twice, so both values are halved to match the file size.
    /// </summary>
    public void Report(EtcdSnapshotProgress value) =>
        Report(new SnapshotProgress(value.BytesDone / 2, value.BytesTotal / 2));

    public void Report(SnapshotProgress value)
    {
        Volatile.Write(ref _total, Math.Max(1, value.BytesTotal));
        Volatile.Write(ref _done, value.BytesDone);
        OmitsHistory = value.OmitsHistory;
    }
}
