using System.Security.Cryptography;
using System.Text;
using Kvorum.Commands.Backup;
using Kvorum.Commands.Serve;
using Kvorum.Commands.Tests.Archive;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Settings;
using static Kvorum.Commands.Tests.Archive.ArchivedNode;

namespace Kvorum.Commands.Tests.Backup;

/// <summary>Damages the files of a real node. Each write adds a key, so revision N has N - 1 keys.</summary>
public sealed class SalvageTests : IAsyncDisposable
{
    private const int Writes = 30;

    private readonly ArchivedNode _node = new();
    private readonly TemporaryDirectory _output = new();
    private ServerOptions _options;

    public SalvageTests() => _options = _node.Options().With(new ArchivingOptions());

    private string Data => _options.DataPath;

    private string Saved => _output.At("saved.db");

    private string Segment => Directory.GetFiles($"{_options.WalPath ?? Data}/wal", "*.wal").Single();

    private string Snapshot => Directory.GetFiles($"{Data}/snap", "*.snap").Single();

    private string Manifest => $"{Data}/engine/{File.ReadAllText($"{Data}/engine/CURRENT").TrimEnd()}";

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _output.Dispose();
    }

    [Fact]
    public async Task A_node_that_refuses_its_log_names_the_command_and_its_file_restores_the_writes_before()
    {
        await WriteAsync("memory", hasSnapshot: false);
        Overwrite(Segment, ValueOf(20));
        var refusal = await Assert.ThrowsAnyAsync<IOException>(() => _node.StartAsync(_options, waits: false));
        Assert.Contains("kvorum snapshot salvage", refusal.Message);

        var result = Salvage();

        Assert.Equal((20, 11UL), (result.Revision, result.LastSeen - result.Applied));
        Assert.Contains(Segment, Assert.Single(result.Damage));
        Assert.Matches(@"^Lost: log entries \d+ to \d+, .* after revision 20 ", SalvageCommand.LossOf(result));
        Assert.Equal("n1", Assert.Single(EtcdSnapshot.Inspect(Saved).Members).Name);
        var restored = _options with { DataPath = _node.Folder.At("restored") };
        EtcdImport.Run(restored, Saved);
        await _node.StartAsync(restored, waits: false);
        Assert.Equal(ValueOf(19), (await _node.Client.GetAsync("key 19", cancellationToken: Cancel))?.Text);
        Assert.Null(await _node.Client.GetAsync("key 21", cancellationToken: Cancel));
    }

    [Fact]
    public async Task A_lost_last_write_is_not_reported_as_no_loss()
    {
        await WriteAsync("memory", hasSnapshot: false);
        Overwrite(Segment, ValueOf(Writes));

        Assert.StartsWith($"Lost: perhaps writes after revision {Writes}.", SalvageCommand.LossOf(Salvage()));
    }

    [Theory]
    [InlineData("memory", "snapshot")]
    [InlineData("memory", "first sector")]
    [InlineData("memory", "identity")]
    [InlineData("rocksdb", "first sector")]
    [InlineData("rocksdb", "table")]
    [InlineData("rocksdb", "manifest")]
    [InlineData("rocksdb", "no manifest")]
    [InlineData("rocksdb", "no engine")]
    public async Task Damage_to_what_another_file_also_holds_loses_nothing(string engine, string damage)
    {
        await WriteAsync(engine, hasSnapshot: true);
        string[] OfEngine(string pattern) => Directory.GetFiles($"{Data}/engine", pattern);
        Action act = damage switch
        {
            "snapshot" => () => Zero(Snapshot, 200),
            "first sector" => () => Zero(Segment, 0),
            "identity" => () => Array.ForEach(["identity", "member.json"], name => Zero($"{Data}/{name}", 0)),
            "table" => () => Array.ForEach(OfEngine("*.sst"), file => Zero(file, 0)),
            "manifest" => () => Array.ForEach(OfEngine("MANIFEST-*"), file => Zero(file, 8)),
            "no manifest" => () => Array.ForEach(OfEngine("MANIFEST-*"), File.Delete),
            _ => () => Directory.Delete($"{Data}/engine", recursive: true),
        };
        act();

        var result = Salvage();

        Assert.Equal(Writes + 1, result.Revision);
        Assert.NotEmpty(result.Damage);
        Assert.StartsWith("Lost: nothing", SalvageCommand.LossOf(result));
    }

    [Fact]
    public async Task A_torn_record_at_the_end_of_the_manifest_is_dropped_and_loses_nothing()
    {
        await WriteBeyondTheLogAsync();
        Assert.Empty(Salvage().Damage);
        var intact = new FileInfo(Manifest).Length;
        byte[] torn = [1, 2, 3, 4, 93, 0, 1, 5, 6, .. new byte[91]];
        await File.AppendAllBytesAsync(Manifest, torn, Cancel);

        var result = Salvage();

        Assert.Equal(Writes + 1, result.Revision);
        Assert.Contains($"at offset {intact}. Dropped the last 100 bytes", Assert.Single(result.Damage));
        Assert.StartsWith("Lost: nothing", SalvageCommand.LossOf(result));
    }

    [Fact]
    public async Task Synced_records_that_the_manifest_has_lost_are_reported_as_a_loss()
    {
        await WriteBeyondTheLogAsync();
        var bytes = await File.ReadAllBytesAsync(Manifest, Cancel);
        SalvageResult result;
        do // The log still holds the writes of the last records.
        {
            bytes = bytes[..(int)RocksManifest.IntactBytesOf(new MemoryStream(bytes))];
            bytes[^1] ^= 0xFF;
            await File.WriteAllBytesAsync(Manifest, bytes, Cancel);
            result = Salvage();
        }
        while (result.Revision == Writes + 1);

        Assert.Contains("torn or damaged record", result.Damage[0]);
        Assert.Matches($"^Lost: log entries .* after revision {result.Revision} ", SalvageCommand.LossOf(result));
    }

    [Fact]
    public async Task A_record_that_spans_two_blocks_of_the_manifest_is_kept_or_dropped_whole()
    {
        const int BlockBytes = 32 * 1024;
        UseEngine("rocksdb");
        await _node.StartAsync(_options.WithNode(node => node with { SnapshotEntries = 1 }), waits: false);
        await Wait.UntilAsync("a long manifest", 4 * Wait.Usual, async () =>
        {
            await _node.Client.PutAsync(new string('z', 1_000), "", cancellationToken: Cancel);
            return new FileInfo(Manifest).Length > BlockBytes;
        });
        await _node.StopAsync();
        var bytes = await File.ReadAllBytesAsync(Manifest, Cancel);
        Assert.Equal(bytes.Length, RocksManifest.IntactBytesOf(new MemoryStream(bytes)));

        var isContinued = bytes[BlockBytes + 6] != 1; // The type of the second block's first fragment.
        bytes.AsSpan(BlockBytes).Clear();
        Assert.InRange(RocksManifest.IntactBytesOf(new MemoryStream(bytes)), 1, BlockBytes - (isContinued ? 7 : 0));
    }

    [Fact]
    public async Task Without_any_intact_state_nothing_is_saved()
    {
        await WriteAsync("memory", hasSnapshot: true);
        Zero(Snapshot, 200);
        Overwrite(Segment, ValueOf(1));

        Refuse("no intact snapshot");
    }

    [Theory]
    [InlineData("memory")]
    [InlineData("rocksdb")]
    public async Task A_separate_log_is_found_and_is_never_taken_for_lost(string engine)
    {
        _options = _options with { WalPath = _node.Folder.At("log") };
        await WriteAsync(engine, hasSnapshot: true);
        var (moved, empty) = (_node.Folder.At("moved"), Directory.CreateDirectory(_node.Folder.At("empty")).FullName);
        Assert.Equal(Writes + 1, Salvage().Revision);
        Refuse("holds no log, but", empty);

        Directory.Move(_options.WalPath, moved);
        Refuse("Mount that volume");
        Refuse("does not exist", _node.Folder.At("typo"));
        Assert.True(Salvage(moved) is { Revision: Writes + 1, IsEndKnown: true });
        var withoutLog = Salvage(empty);
        Assert.Equal(engine == "rocksdb", withoutLog.Revision == Writes + 1);
        Assert.StartsWith("Lost: perhaps", SalvageCommand.LossOf(withoutLog));

        await File.WriteAllTextAsync($"{moved}/wal-dir.id", $"{Guid.NewGuid():N}\n", Cancel);
        Refuse("the log of another data directory", moved);
    }

    [Fact]
    public async Task A_running_node_and_a_file_that_would_change_something_are_refused()
    {
        await _node.StartAsync(_options, waits: false);
        await _node.Client.PutAsync("key", "value", cancellationToken: Cancel);
        Refuse("in use by another process");
        await _node.Client.PutAsync("key", "the node goes on", cancellationToken: Cancel);
        await _node.StopAsync();

        var link = Directory.CreateSymbolicLink(_node.Folder.At("link"), Data).FullName;
        await File.WriteAllTextAsync(Saved, "an older backup", Cancel);
        Assert.All(
            [$"{Data}/saved.db", $"{link}/snap/saved.db", Saved, "-"],
            file => Assert.Throws<UsageException>(() => SalvageCommand.Run(file, Data, null, Cancel)));
        Assert.Equal("an older backup", await File.ReadAllTextAsync(Saved, Cancel));
    }

    private static string ValueOf(int write) => $"<value {write}>";

    private static void Overwrite(string path, string text)
    {
        var bytes = File.ReadAllBytes(path);
        bytes.AsSpan(bytes.AsSpan().IndexOf(Encoding.ASCII.GetBytes(text)), text.Length).Clear();
        File.WriteAllBytes(path, bytes);
    }

    private static void Zero(string path, long offset)
    {
        using var file = File.OpenHandle(path, access: FileAccess.Write);
        RandomAccess.Write(file, new byte[Math.Min(512, RandomAccess.GetLength(file) - offset)], offset);
    }

    /// <summary>Leaves several SST files, and a log that begins after the writes of the first.</summary>
    private async Task WriteBeyondTheLogAsync()
    {
        UseEngine("rocksdb");
        await _node.StartAsync(_options, waits: false);
        await _node.Client.PutAsync("key 1", "", cancellationToken: Cancel);
        await _node.StopAsync();
        var first = Segment;
        await _node.StartAsync(_options.WithNode(node =>
            node with { SnapshotEntries = 25, TrailingEntries = 1 }), waits: false);
        for (var write = 2; write <= Writes; write++)
        {
            await _node.Client.PutAsync($"key {write}", new byte[120_000], cancellationToken: Cancel);
        }

        await Wait.UntilAsync("the deletion of the first segment", Wait.Usual, () => !File.Exists(first));
        await _node.StopAsync();
    }

    private void UseEngine(string engine)
    {
        var flags = new Dictionary<string, string> { ["engine"] = engine, ["data-dir"] = Data };
        var settings = ServeSettingsReader.Read(flags, new Dictionary<string, string>(), []);
        _options = _options with { Engine = settings.ToServerOptions().Engine };
    }

    /// <param name="hasSnapshot">One that holds about two thirds of the writes.</param>
    private async Task WriteAsync(string engine, bool hasSnapshot)
    {
        UseEngine(engine);
        _options = _options.WithNode(node => node with { SnapshotEntries = hasSnapshot ? 20 : null });
        await _node.StartAsync(_options, waits: false);
        for (var write = 1; write <= Writes; write++)
        {
            await _node.Client.PutAsync($"key {write}", ValueOf(write), cancellationToken: Cancel);
            await Wait.UntilAsync("the snapshot", Wait.Usual, () =>
                !hasSnapshot || write != 20 || Directory.GetFiles($"{Data}/snap", "*.snap").Length > 0);
        }

        await _node.StopAsync();
    }

    /// <summary>Checks that the file is a backup, that it is the only one, and that nothing else has changed.</summary>
    private SalvageResult Salvage(string? walDir = null)
    {
        File.Delete(Saved);
        new FileInfo($"{Data}/lock").IsReadOnly = !OperatingSystem.IsWindows(); // A node would undo this.
        var before = Fingerprint();
        var result = SalvageCommand.Run(Saved, Data, walDir, Cancel);
        Assert.Equal(before, Fingerprint());
        Assert.Equal([Saved], Directory.GetFileSystemEntries(_output.Path));
        var backup = EtcdSnapshot.Inspect(Saved);
        Assert.Equal((result.Revision, result.Revision - 1), (backup.Revision, backup.KeyCount));
        Assert.Equal(backup.KeyCount, result.KeyCount);
        return result;
    }

    private void Refuse(string expected, string? walDir = null)
    {
        File.Delete(Saved);
        var refusal = Assert.Throws<CommandFailedException>(() => SalvageCommand.Run(Saved, Data, walDir, Cancel));
        Assert.Contains(expected, refusal.Message);
        Assert.Empty(Directory.GetFileSystemEntries(_output.Path));
    }

    private string[] Fingerprint() =>
    [
        .. new DirectoryInfo(_node.Folder.Path).GetFileSystemInfos("*", SearchOption.AllDirectories)
            .Select(entry => $"{entry.FullName} {entry.LastWriteTimeUtc.Ticks} {entry.Attributes} "
                + (entry is FileInfo { LinkTarget: null }
                    ? Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(entry.FullName)))
                    : ""))
            .Order(StringComparer.Ordinal),
    ];
}
