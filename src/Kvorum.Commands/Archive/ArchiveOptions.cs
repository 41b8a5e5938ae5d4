using System.CommandLine;
using Kvorum.Commands.Serve;
using Kvorum.Server.Backup.Replay;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;

namespace Kvorum.Commands.Archive;

/// <summary>The options for reading a backup archive, in commands that do not take a node's settings.</summary>
internal sealed class ArchiveOptions
{
    private readonly Option<string?> _timeline = TimelineOption();

    private readonly Option<string?> _key = new("--archive-key-file")
    {
        Description = "The key of an encrypted archive. [default: KVORUM_ARCHIVE_KEY_FILE]",
        HelpName = "FILE",
    };

    private readonly Option<string?> _engine = new("--engine")
    {
        Description = "Where to replay; rocksdb uses the temporary directory instead of memory. [default: memory]",
        HelpName = "memory|rocksdb",
    };

    public static Option<string?> TimelineOption() => new("--timeline")
    {
        Description = "Use only this timeline of the archive, as 'kvorum backup list' names it.",
        HelpName = "NAME",
    };

    /// <param name="replays">Whether the command reads the files' contents, and not only their names.</param>
    public void AddTo(Command command, bool replays)
    {
        command.Add(_timeline);
        if (replays)
        {
            command.Add(_key);
            command.Add(_engine);
        }
    }

    public ArchiveSource Open(ParseResult parsed, string location, bool replays = true)
    {
        var key = parsed.GetValue(_key) ?? Environment.GetEnvironmentVariable("KVORUM_ARCHIVE_KEY_FILE");
        var isUnset = !replays || (key is "" && parsed.GetValue(_key) is null);
        return ArchiveSource.Open(location, isUnset ? null : key, parsed.GetValue(_timeline));
    }

    public ReplayEngine OpenEngine(ParseResult parsed) => ReplayEngine.Temporary(
        UserInputText.Clean(parsed.GetValue(_engine) ?? StorageEngine.Memory).ToLowerInvariant() switch
        {
            StorageEngine.Memory => false,
            EngineChoice.RocksDbName => true,
            var other => throw new UsageException(
                $"--engine: expected memory or rocksdb, found {UserInputText.Quote(other)}."),
        });
}
