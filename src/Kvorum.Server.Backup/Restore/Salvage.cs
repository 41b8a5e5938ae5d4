using System.Text.Json;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Documents;
using Kvorum.Server.Input;
using Kvorum.Server.Opening;
using Kvorum.Server.Settings;
using Kvorum.Storage;

namespace Kvorum.Server.Backup.Restore;

/// <summary>Describes what a <see cref="Salvage"/> recovered and what was lost.</summary>
/// <param name="Applied">The last log entry that the backup includes.</param>
/// <param name="LastSeen">The last entry that the node is known to have had.</param>
/// <param name="IsEndKnown">Whether it is certain that the node had no entry after <paramref name="LastSeen"/>.</param>
/// <param name="Source">
/// The engine files or snapshot on top of which the log was replayed; null if the log alone held the whole state.
/// </param>
internal sealed record SalvageResult(
    long Revision, long KeyCount, ulong Applied, ulong LastSeen, bool IsEndKnown, string? Source,
    IReadOnlyList<string> Damage, IReadOnlyList<string> Warnings);

/// <summary>
/// Writes the last consistent state of a stopped node to a backup file, without modifying the node's files.
/// </summary>
internal sealed class Salvage : IDisposable
{
    private readonly ReadOnlyDisk _disk = new();
    private readonly List<IDisposable> _locks = [];
    private readonly string _dataPath;
    private readonly string _logPath;

    /// <summary>Locks the node's directories, so that the node cannot start until this object is disposed.</summary>
    /// <param name="walPath">
    /// The node's --wal-dir, or any other directory that holds its log segments. Null selects wal/ in the data
    /// directory.
    /// </param>
    /// <exception cref="IOException">A running node uses the directories, or the log cannot be found.</exception>
    public Salvage(string dataPath, string? walPath)
    {
        _dataPath = dataPath;
        try
        {
            if (!Directory.Exists(dataPath) || !(Directory.GetDirectories(dataPath, "snap").Length > 0
                || DataPathCheck.HoldsNode(dataPath)))
            {
                throw new IOException(
                    $"{UserInputText.Quote(dataPath)}: expected the data directory of a node, found none.");
            }

            Lock(dataPath, "lock");
            _logPath = FindLog(walPath);

            // Lock the log directory too. If the data directory is a copy, it still links to the original node's log,
            // which that node may be using.
            Lock(Path.GetDirectoryName(_logPath) ?? _logPath, WalDirectory.LockName);
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    /// <summary>Whether a path is inside the node's data or log directory.</summary>
    public bool Holds(string path) =>
        RealPath.IsWithin(path, MemberFolder.RootOf(_dataPath)) || RealPath.IsWithin(path, _logPath);

    /// <inheritdoc cref="DamagedDirectory.Rebuild" path="/param"/>
    /// <exception cref="InvalidDataException">No write can be salvaged.</exception>
    public SalvageResult Save(
        string file, string scratchPath, string enginePath, Func<Action<string>, IEngine>? openKept,
        Func<IEngine> openEmpty, CancellationToken cancel)
    {
        var directory = new DamagedDirectory(_dataPath, _logPath, cancel);
        return directory.Rebuild(enginePath, openKept, openEmpty, state =>
        {
            using var capture = state.Capture;
            state = state.Members.Count > 0 ? state : state with { Members = InitialMembers() };
            var applied = capture.State.AppliedIndex;
            if (capture.State.Revision <= 1 && (applied < directory.LastSeen || directory.Problems.Count > 0))
            {
                throw new InvalidDataException(string.Join(
                    Environment.NewLine,
                    ["no intact snapshot, engine or beginning of the log holds a key.", .. directory.Problems]));
            }

            using var snapshot = SnapshotFile.Create(capture, state.Members, new ScratchFile(scratchPath, 0), cancel);
            using var saved = new AtomicFile(file, new FileDisk());
            snapshot.WriteTo(saved.Content, cancel.ThrowIfCancellationRequested);
            saved.Publish(() => SnapshotContent.Verify(saved.Content, file, cancel.ThrowIfCancellationRequested));
            return new SalvageResult(
                snapshot.Revision, state.KeyCount, applied, Math.Max(applied, directory.LastSeen),
                directory.IsEndKnown, state.Source, directory.Problems, [.. WarningsAbout(state, snapshot)]);
        });
    }

    public void Dispose() => _locks.ForEach(held => held.Dispose());

    private static IEnumerable<string> WarningsAbout(RebuiltState state, SnapshotFile snapshot)
    {
        if (state.Members.Count > 1)
        {
            yield return $"The cluster had {state.Members.Count} members. Another one may have later writes; if it "
                + "has data, use that instead. This file may also hold writes that were never committed.";
        }

        if (state.Capture.State.Migration is { IsRestore: false, RefusesWrites: true })
        {
            yield return "A migration had copied only a part of the keys.";
        }

        if (state.HasCorruptAlarm)
        {
            yield return "The CORRUPT alarm was raised.";
        }

        if (snapshot.OmitsHistory)
        {
            yield return "The file has no history: old versions of lists would make it too large.";
        }
    }

    private void Lock(string directory, string name)
    {
        var path = Path.Combine(directory, name);
        if (_disk.Exists(path))
        {
            _locks.Add(_disk.TryLock(path) ?? throw new IOException(
                $"{UserInputText.Quote(directory)} is in use by another process. Stop the node, or back it up with "
                + "'kvorum snapshot save'."));
        }
    }

    /// <summary>
    /// Locates the log directory. Throws if the node keeps its log in a separate directory and that directory is
    /// missing, so that an unmounted volume is not mistaken for a lost log.
    /// </summary>
    private string FindLog(string? walPath)
    {
        const string IfLost = "If the log is lost, give --wal-dir an empty directory.";
        var own = RealPath.Of(Path.Combine(_dataPath, "wal"));
        var id = ReadId(_dataPath);
        if (walPath is null)
        {
            var isElsewhere = id is not null || new FileInfo(Path.Combine(_dataPath, "wal")).LinkTarget is not null;
            return !isElsewhere || Directory.Exists(own) ? Checked(own) : throw new IOException(
                $"The node's log is not at {UserInputText.Quote(own)}. Mount that volume, or give --wal-dir. {IfLost}");
        }

        var below = Path.Combine(walPath, "wal");
        var log = RealPath.Of(Directory.Exists(below) ? below : walPath);
        return !Directory.Exists(log) ? throw new IOException($"--wal-dir: {UserInputText.Quote(log)} does not exist.")
            : !HasSegments(log) && HasSegments(own) ? throw new IOException(
                $"--wal-dir: {UserInputText.Quote(walPath)} holds no log, but {UserInputText.Quote(own)} does.")
            : Checked(log);

        bool HasSegments(string path) => Directory.Exists(path) && Directory.EnumerateFiles(path, "*.wal").Any();

        string Checked(string path) => id is null || ReadId(Path.GetDirectoryName(path) ?? path) is not { } other
            || other == id
                ? path
                : throw new IOException(
                    $"{UserInputText.Quote(path)} is the log of another data directory: their files "
                    + $"{WalDirectory.IdFileName} differ. {IfLost}");
    }

    /// <summary>
    /// Reads the initial members from member.json, because the log holds only membership changes. Empty if that file is
    /// corrupt.
    /// </summary>
    private MemberStatus[] InitialMembers()
    {
        try
        {
            var json = ReadSmallFile(_dataPath, MemberMetadata.FileName);
            var metadata = JsonSerializer.Deserialize(json, ServerJson.Default.MemberMetadata);
            return
            [
                .. (metadata?.Members ?? []).OfType<ServerMember>().DistinctBy(member => member.Node).Select(member =>
                    new MemberStatus(member.Node, IsVoter: true, false, false, 0, 0, "")
                    {
                        Address = new(member.Node, member.Name, member.PeerUrl?.AbsoluteUri.TrimEnd('/') ?? "", []),
                    }),
            ];
        }
        catch (Exception e) when (e is JsonException or FormatException or InvalidOperationException)
        {
            return [];
        }
    }

    /// <returns>The id in the directory's wal-dir.id; null if that file is missing or corrupt.</returns>
    private Guid? ReadId(string directory) =>
        Guid.TryParse(ReadSmallFile(directory, WalDirectory.IdFileName).AsSpan().TrimEnd("\n"u8), out var id)
            ? id
            : null;

    /// <returns>The file's content; empty if the file is missing or unreadable.</returns>
    private byte[] ReadSmallFile(string directory, string name)
    {
        try
        {
            using var file = _disk.Open(Path.Combine(directory, name), create: false);
            var bytes = new byte[Math.Min(file.Length, DirectoryNote.BytesMax)];
            return bytes[..file.Read(bytes, 0)];
        }
        catch (IOException e) when (e is FileNotFoundException or DirectoryNotFoundException
            || DiskErrors.IsUnreadable(e))
        {
            return [];
        }
    }
}
