using System.Buffers;

namespace Kvorum.Kv.Tests;

/// <summary>A version of a key in the source; version 0 is its deletion. The value is the revision.</summary>
internal sealed record SourceRow(string Key, long Mod, long Create, long Version, long Lease = 0);

internal static class MigrationCommands
{
    public const ulong SourceId = 0xE7CD;

    /// <summary>A whole migration, of a source that was compacted at revision 6 and uses the leases 7 to 9.</summary>
    public static Command[] Story { get; } =
    [
        new SetClusterVersion(ClusterVersion.Migration),
        Phase(MigrationPhase.Copying, 6),
        new ImportAuth(Users("old")),
        Rows(1, new("a", 4, 2, 3), new("gone", 5, 0, 0)),
        Rows(5, new("b", 7, 7, 1, Lease: 7), new("c", 7, 7, 1, Lease: 8)),
        Phase(MigrationPhase.Following, 7),
        Rows(5, new("b", 7, 7, 1, Lease: 7), new("c", 7, 7, 1, Lease: 8), new("a", 8, 2, 4)),
        Phase(MigrationPhase.Compared, 8),
        Rows(8, new("c", 9, 0, 0), new("c", 9, 9, 1)),
        new ImportAuth(Users("new")),
        Phase(MigrationPhase.Finished, 9) with { Leases = [(7, 60), (9, 5)] },
    ];

    public static SetMigration Phase(MigrationPhase phase, long revision) => new(new(SourceId, phase, revision));

    public static AuthState Users(string hash) => AuthState.Create(
        isEnabled: false, revision: 5, [new("root", hash, ["root"], 5), new(hash, null, ["r"], 5)], [new("r", [])]);

    public static ImportRows Rows(long after, params SourceRow[] rows)
    {
        var bytes = new ArrayBufferWriter<byte>();
        foreach (var (key, mod, create, version, lease) in rows)
        {
            var header = new RowHeader(new(mod, 0), create, version, lease, IsTombstone: version == 0);
            ImportRows.Write(bytes, new Row(TestMachine.Bytes(key).Span, TestMachine.Bytes($"{mod}").Span, header));
        }

        return new ImportRows(after, bytes.WrittenMemory);
    }
}
